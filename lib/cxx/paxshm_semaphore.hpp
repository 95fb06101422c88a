// SPDX-License-Identifier: Apache-2.0
//
// paxshm for C++17: semaphores with numbered permits, for all processes of a cluster.
//
//	paxshm::semaphore gpus("gpu." + host, 4);
//	paxshm::permit gpu = gpus.acquire();
//	cudaSetDevice(gpu.number());
#ifndef PAXSHM_SEMAPHORE_HPP
#define PAXSHM_SEMAPHORE_HPP

#include <cstddef>
#include <memory>

#include <paxshm.hpp>

namespace paxshm
{

// One permit of a semaphore, or none. Like a std::unique_lock, it can be moved, and its destructor releases it. It
// belongs to no thread.
class permit
{
public:
	explicit operator bool() const noexcept
	{
		return handle_ != nullptr;
	}

	// 0 to limit - 1. No other holder has the same number.
	unsigned number() const noexcept
	{
		return static_cast<unsigned>(token_ % (PAXSHM_PERMITS_MAX + 1));
	}

	// The fencing token. Throws unless the permit is still held.
	std::uint64_t token() const
	{
		if (const int rc = handle_ ? paxshm_lock_check(handle_.get()) : -ESTALE; rc < 0)
			session_.fail(rc, "rely on a permit", {});
		return token_;
	}

	// Gives the permit back, if there is one. See lock_was_lost().
	void release() noexcept
	{
		handle_.reset();
	}

private:
	friend class semaphore;

	struct releaser {
		void operator()(paxshm_lock_handle *l) const noexcept
		{
			if (paxshm_lock_release(l) < 0)
				detail::lock_lost = true;
			paxshm_lock_unref(l);
		}
	};

	std::unique_ptr<paxshm_lock_handle, releaser> handle_;
	std::uint64_t token_ = 0;
	session session_;
};

// Like std::counting_semaphore, but its permits have numbers: so each acquire returns one, which releases itself.
class semaphore
{
public:
	// Contacts no agent. The key is as for mutex. All users of the key give the same limit.
	semaphore(std::string key, std::ptrdiff_t limit, session in = session())
	    : key_(mutex(std::move(key)).key()), limit_(static_cast<std::uint32_t>(limit)), session_(in)
	{
		if (limit < 1 || limit > PAXSHM_PERMITS_MAX)
			throw error(-EINVAL, "a semaphore has 1 to 1023 permits, not " + std::to_string(limit));
	}

	template <class Path, class = detail::if_path<Path>>
	semaphore(const Path &path, std::ptrdiff_t limit, session in = session())
	    : semaphore(detail::key_of_path(path), limit, in)
	{
	}

	[[nodiscard]] permit acquire() const
	{
		return try_acquire_for(forever);
	}

	[[nodiscard]] permit try_acquire() const
	{
		return try_acquire_for(seconds::zero());
	}

	[[nodiscard]] permit try_acquire_for(seconds timeout) const
	{
		const paxshm_acquire how = session_.options(PAXSHM_PR, timeout);
		paxshm_grant grant = PAXSHM_INIT(grant);
		permit result;
		const int rc = session_.run(how, [&](paxshm_session *s) {
			paxshm_lock_handle *l = nullptr;
			paxshm_acquire later = how;
			const std::uint64_t begun_ns = paxshm_deadline_ms(0);
			int step = paxshm_semaphore_ref(s, key_.data(), key_.size(), limit_, &l);

			if (later.deadline_ns) // for a file's key, the node may just have joined a pool
				later.deadline_ns += paxshm_deadline_ms(0) - begun_ns;
			if (step == 0 && (step = paxshm_lock_acquire(l, &later, &grant)) == 0)
				result.handle_.reset(l);
			else
				paxshm_lock_unref(l);
			return step;
		});

		if (rc < 0 && !detail::is_not_free(rc, how))
			session_.fail(rc, "acquire a permit of", key_);
		result.token_ = grant.token;
		result.session_ = session_;
		return result;
	}

	template <class Clock, class Duration>
	[[nodiscard]] permit try_acquire_until(const std::chrono::time_point<Clock, Duration> &end) const
	{
		return detail::try_until(end, [&](seconds left) { return try_acquire_for(left); });
	}

private:
	const std::string key_;
	const std::uint32_t limit_;
	const session session_;
};

} // namespace paxshm

#endif
