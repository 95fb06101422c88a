// SPDX-License-Identifier: Apache-2.0
//
// paxshm for C++17: mutexes that exclude the threads of all processes of a cluster, counters, names and messages.
//
//	paxshm::mutex results(paxshm::file_key("results.h5"));
//	std::scoped_lock hold(results);
//
// The holder of a lock is a thread, and libpaxshm keeps track of it (paxshm_lock_with()). So a mutex is little more
// than a key, and all mutexes of one key are the same lock. Every function may be called from any thread.
#ifndef PAXSHM_HPP
#define PAXSHM_HPP

#include <algorithm>
#include <deque>
#include <exception>
#include <initializer_list>
#include <mutex>
#include <optional>
#include <set>
#include <shared_mutex>
#include <utility>
#include <vector>

#include <paxshm_session.hpp>

namespace paxshm
{

// Returns whether an unlock of this thread has found its lock lost since the last call. Another process may then have
// held the lock at the same time. Unlocks cannot report that themselves, because destructors call them.
[[nodiscard]] inline bool lock_was_lost() noexcept
{
	return std::exchange(detail::lock_lost, false);
}

namespace detail
{

[[noreturn]] inline void fail_for_file(int rc, const char *what, const std::string &path)
{
	throw error(rc, "cannot " + (what + (" \"" + path)) + "\": " + std::generic_category().message(-rc));
}

} // namespace detail

// The key of a file, from its real path, whether or not it exists. Contacts no agent.
inline std::string file_key(const std::string &path)
{
	char key[PAXSHM_FILE_KEY_BYTES];
	const int rc = path.find('\0') == path.npos ? paxshm_file_key(path.c_str(), key) : -EINVAL;

	if (rc < 0)
		detail::fail_for_file(rc, "resolve the path", path);
	return key;
}

namespace detail
{

// Selects std::filesystem::path and its like, without their header, which needs a further library with GCC 8.
template <class Path> using if_path = decltype(std::declval<const Path &>().is_relative());

// A relative path is refused: as a plain key it would miss other jobs and users, and as a file's key the programs that
// lock its text.
template <class Path> std::string key_of_path(const Path &path)
{
	std::string text = path.string();

	if (path.is_relative())
		throw error(-EINVAL, "the relative path \"" + text + "\" would not exclude all users of its file; " +
					     "use paxshm::file_key(path) as the key, or path.string() for a plain key");
	return text.size() > PAXSHM_KEY_MAX ? file_key(text) : text;
}

template <class Path> std::vector<std::string> keys_of_paths(std::initializer_list<Path> paths)
{
	std::vector<std::string> keys(paths.size());

	std::transform(paths.begin(), paths.end(), keys.begin(), key_of_path<Path>);
	return keys;
}

// Returns whether an acquire merely failed to get the lock. For try_lock() that includes a missing quorum, because
// std::scoped_lock then calls lock(), which waits for one.
inline bool is_not_free(int rc, const paxshm_acquire &how)
{
	return rc == -EBUSY || rc == -ETIMEDOUT || (rc == -ENETUNREACH && how.flags == PAXSHM_NOWAIT);
}

// Implements the standard's locking functions with `bool Mutex::acquire(mode, timeout)`. Each mutex class decides which
// ones are public.
template <class Mutex> class lockable
{
public:
	void lock()
	{
		self().acquire(PAXSHM_EX, forever);
	}

	[[nodiscard]] bool try_lock()
	{
		return self().acquire(PAXSHM_EX, seconds::zero());
	}

	[[nodiscard]] bool try_lock_for(seconds timeout)
	{
		return self().acquire(PAXSHM_EX, timeout);
	}

	template <class Clock, class Duration>
	[[nodiscard]] bool try_lock_until(const std::chrono::time_point<Clock, Duration> &end)
	{
		return acquire_until(PAXSHM_EX, end);
	}

protected:
	~lockable() = default;

	void lock_shared()
	{
		self().acquire(PAXSHM_PR, forever);
	}

	[[nodiscard]] bool try_lock_shared()
	{
		return self().acquire(PAXSHM_PR, seconds::zero());
	}

	[[nodiscard]] bool try_lock_shared_for(seconds timeout)
	{
		return self().acquire(PAXSHM_PR, timeout);
	}

	template <class Clock, class Duration>
	[[nodiscard]] bool try_lock_shared_until(const std::chrono::time_point<Clock, Duration> &end)
	{
		return acquire_until(PAXSHM_PR, end);
	}

	void unlock_shared() noexcept
	{
		self().unlock();
	}

private:
	Mutex &self() noexcept
	{
		return static_cast<Mutex &>(*this);
	}

	template <class Clock, class Duration>
	bool acquire_until(paxshm_mode mode, const std::chrono::time_point<Clock, Duration> &end)
	{
		return try_until(end, [&](seconds left) { return self().acquire(mode, left); });
	}
};

// What mutex and shared_mutex have in common.
class key_lock : public lockable<key_lock>
{
public:
	// Contacts no agent, so a mutex may be a global variable. The key has 1 to 255 bytes, none of them NUL.
	explicit key_lock(std::string key, session in = session()) : key_(std::move(key)), session_(in)
	{
		if (key_.empty() || key_.find('\0') != key_.npos)
			throw error(-EINVAL, "the key of a mutex is empty or contains a NUL");
		if (key_.size() > PAXSHM_KEY_MAX)
			session_.fail(-ENAMETOOLONG, "lock", key_);
	}
	template <class Path, class = if_path<Path>>
	explicit key_lock(const Path &path, session in = session()) : key_lock(key_of_path(path), in)
	{
	}
	key_lock(const key_lock &) = delete;
	key_lock &operator=(const key_lock &) = delete;

	// See lock_was_lost(). A scope that an exception ends has repaired nothing, so it keeps owner_died().
	void unlock() noexcept
	{
		paxshm_session *s = session_.current();
		paxshm_lock_handle *l = nullptr;
		const bool undoes =
			owner_died() && std::uncaught_exceptions() && paxshm_handle(s, key_.c_str(), &l) == 0;

		// Another thread may destroy the mutex as soon as the lock is free. That is safe, because the library
		// reads the key before it releases the lock.
		if ((undoes ? paxshm_lock_undo(l) : paxshm_unlock(s, key_.c_str())) < 0)
			lock_lost = true;
	}

	// The fencing token of this thread's acquisition. Throws unless the thread still holds the lock.
	std::uint64_t token() const
	{
		paxshm_session *s = session_.current();
		std::uint64_t value = 0;

		if (const int rc = s ? paxshm_token(s, key_.c_str(), &value) : -ESTALE; rc < 0)
			session_.fail(rc, "rely on", key_);
		return value;
	}

	// Whether the last exclusive holder died while it held the lock. Valid while this object holds it.
	bool owner_died() const noexcept
	{
		return owner_died_.load(std::memory_order_relaxed);
	}

	// The bytes beside the lock; empty if it has none. This thread holds the lock, in any mode.
	std::string value() const
	{
		char bytes[PAXSHM_VALUE_MAX];
		std::size_t len = 0;

		as_holder("read the value of", [&](paxshm_lock_handle *l) {
			const int rc = paxshm_lock_value(l, bytes, sizeof(bytes), &len);
			return rc == -ENODATA ? 0 : rc;
		});
		return std::string(bytes, len);
	}

	// Stores up to 32 bytes, which outlast the unlock; an empty string erases the value. This thread must hold the
	// lock exclusively.
	void set_value(std::string_view bytes)
	{
		as_holder("set the value of",
			  [&](paxshm_lock_handle *l) { return paxshm_lock_set_value(l, bytes.data(), bytes.size()); });
	}

	// Like set_value(), but only if the lock has no value. Returns whether it has written.
	bool init_value(std::string_view bytes)
	{
		int rc = 0;

		as_holder("set the value of", [&](paxshm_lock_handle *l) {
			return rc = paxshm_lock_init_value(l, bytes.data(), bytes.size());
		});
		return rc;
	}

	const std::string &key() const noexcept
	{
		return key_;
	}

protected:
	~key_lock() = default;

	// Makes this thread's exclusive lock a shared one, with no writer in between. Either unlock then releases it.
	void downgrade()
	{
		paxshm_session *s = session_.current();

		if (const int rc = s ? paxshm_convert(s, key_.c_str(), PAXSHM_PR) : -ESTALE; rc < 0)
			session_.fail(rc, "downgrade", key_);
	}

private:
	friend class lockable<key_lock>;
	friend class paxshm::multi_mutex;

	bool held_by_this_thread() const
	{
		paxshm_lock_handle *l = nullptr;

		return paxshm_handle(session_.current(), key_.c_str(), &l) == 0;
	}

	template <class Call> void as_holder(const char *verb, const Call &c_call) const
	{
		paxshm_session *s = session_.current();
		paxshm_lock_handle *l = nullptr;
		int rc = s ? paxshm_handle(s, key_.c_str(), &l) : -ESTALE;

		if (rc < 0 || (rc = c_call(l)) < 0)
			session_.fail(rc, verb, key_);
	}

	bool acquire(paxshm_mode mode, seconds timeout)
	{
		const paxshm_acquire how = session_.options(mode, timeout);
		paxshm_grant grant = PAXSHM_INIT(grant);
		const int rc = session_.run(
			how, [&](paxshm_session *s) { return paxshm_lock_with(s, key_.c_str(), &how, &grant); });
		if (is_not_free(rc, how))
			return false;
		if (rc < 0 && (rc != -EDEADLK || !held_by_this_thread()))
			session_.fail(rc, "lock", key_);
		// The library's locks are recursive. A mutex is not, or it would admit two coroutines of one thread.
		if (grant.flags & PAXSHM_REENTERED)
			unlock();
		if (rc < 0 || grant.flags & PAXSHM_REENTERED)
			throw error(-EDEADLK, "cannot lock \"" + key_ + "\": this thread holds it already");
		owner_died_.store(grant.flags & PAXSHM_OWNER_DIED, std::memory_order_relaxed);
		return true;
	}

	const std::string key_;
	const session session_;
	std::atomic<bool> owner_died_{ false }; // the same for all threads that hold the lock at one time
};

} // namespace detail

// Like std::timed_mutex.
class mutex : public detail::key_lock
{
public:
	using key_lock::key_lock;
};

// Like std::shared_timed_mutex.
class shared_mutex : public detail::key_lock
{
public:
	using key_lock::downgrade;
	using key_lock::key_lock;
	using lockable::lock_shared;
	using lockable::try_lock_shared;
	using lockable::try_lock_shared_for;
	using lockable::try_lock_shared_until;
	using lockable::unlock_shared;
};

// Like shared_mutex, for several keys: it locks all or none. It waits for them in the order of the keys, so threads
// that hold no other lock cannot deadlock. Unlike std::scoped_lock of several mutexes, it keeps its place in each
// queue.
class multi_mutex : public detail::lockable<multi_mutex>
{
public:
	// Contacts no agent. The keys are as for mutex, and differ from each other.
	explicit multi_mutex(const std::vector<std::string> &keys, session in = session()) : session_(in)
	{
		std::set<std::string_view> seen;

		for (const std::string &key : keys) {
			keys_.push_back(mutexes_.emplace_back(key, in).key().c_str());
			if (!seen.insert(key).second)
				throw error(-EINVAL, "the key \"" + key + "\" is given twice");
		}
	}

	// Without this overload, {"a", "b"} would be taken for a pair of iterators.
	explicit multi_mutex(std::initializer_list<std::string> keys, session in = session())
	    : multi_mutex(std::vector<std::string>(keys), in)
	{
	}

	template <class Path, class = detail::if_path<Path>>
	explicit multi_mutex(std::initializer_list<Path> paths, session in = session())
	    : multi_mutex(detail::keys_of_paths(paths), in)
	{
	}

	using lockable::lock_shared;
	using lockable::try_lock_shared;
	using lockable::try_lock_shared_for;
	using lockable::try_lock_shared_until;
	using lockable::unlock_shared;

	void unlock() noexcept
	{
		// The loop may use this object until the last unlock: before that, no other thread can lock all keys
		// and then destroy it.
		for (std::size_t n = keys_.size(); n; n--)
			mutexes_[n - 1].unlock();
	}

	// The mutex of the i-th key, for its token() and owner_died().
	const mutex &operator[](std::size_t i) const
	{
		return mutexes_.at(i);
	}

private:
	friend class lockable<multi_mutex>;

	bool acquire(paxshm_mode mode, seconds timeout)
	{
		const paxshm_acquire how = session_.options(mode, timeout);
		std::vector<paxshm_grant> grants(keys_.size(), paxshm_fresh<paxshm_grant>::make());
		const int rc = session_.run(how, [&](paxshm_session *s) {
			return paxshm_lock_keys(s, keys_.data(), keys_.size(), &how, grants.data());
		});

		if (detail::is_not_free(rc, how))
			return false;
		for (std::size_t i = 0; i < grants.size(); i++) {
			if (rc < 0 && grants[i].flags)
				session_.fail(rc, "lock", keys_[i]);
			if (grants[i].flags & PAXSHM_REENTERED) {
				unlock();
				throw error(-EDEADLK,
					    "cannot lock \"" + mutexes_[i].key() + "\": this thread holds it already");
			}
		}
		if (rc < 0)
			session_.fail(rc, "lock", {});
		for (std::size_t i = 0; i < grants.size(); i++)
			mutexes_[i].owner_died_.store(grants[i].flags & PAXSHM_OWNER_DIED, std::memory_order_relaxed);
		return true;
	}

	const session session_;
	std::deque<mutex> mutexes_; // a deque, because a mutex cannot be moved
	std::vector<const char *> keys_;
};

// Like std::atomic<std::int64_t>. It exists from the first store() or init() on. A call that throws may take effect.
class counter
{
public:
	// Contacts no agent. The key is as for mutex, and has at most 192 bytes.
	explicit counter(std::string key, session in = session()) : mutex_(std::move(key), in), session_(in)
	{
	}

	void store(std::int64_t number)
	{
		std::lock_guard hold(mutex_);
		mutex_.set_value(std::to_string(number));
	}

	// Like store(), but leaves an existing counter unchanged. Returns whether it has stored.
	bool init(std::int64_t number)
	{
		std::lock_guard hold(mutex_);
		return mutex_.init_value(std::to_string(number));
	}

	// Returns the number before the addition.
	std::int64_t fetch_add(std::int64_t by, seconds timeout = forever)
	{
		const std::string &key = mutex_.key();
		std::int64_t before = 0;
		const std::uint64_t deadline = session_.deadline_after(timeout);
		const int rc = paxshm_count(session_.tested(detail::waiting_until(deadline)), key.data(), key.size(),
					    by, deadline, &before);

		if (rc == -EOVERFLOW)
			throw error(rc, "cannot count \"" + key + "\": the sum would overflow 64 bits");
		if (rc == -EDEADLK)
			throw error(rc, "cannot count \"" + key + "\": this thread holds its mutex");
		if (rc < 0)
			session_.fail(rc, "count", key);
		return before;
	}

	std::int64_t operator++(int)
	{
		return fetch_add(1);
	}

	std::int64_t load()
	{
		return fetch_add(0);
	}

private:
	mutex mutex_;
	const session session_;
};

// What call_once() does with the output of an unfinished attempt: paxshm_once(3).
enum class once_mode : std::uint32_t { clean = PAXSHM_ONCE_CLEAN, resume = PAXSHM_ONCE_RESUME };

// What an output is made from. The work is repeated if one of these files or directories, or the text, has changed.
struct inputs {
	std::vector<std::string> paths;
	std::optional<std::string> stamp = std::nullopt;
};

namespace detail
{

// Holds the lock of call_once(). If finish() was not called, the destructor leaves the work to the next caller.
class once
{
public:
	once(const std::string &marker, session in) : marker_(marker), key_(file_key(marker)), session_(in)
	{
	}
	once(const once &) = delete;
	once &operator=(const once &) = delete;

	~once()
	{
		if (once_)
			(void)!paxshm_once_end(once_, 0);
	}

	// Returns 1 if the work is needed, 0 if it is done, and a negative errno if another caller is still at work.
	int begin(const inputs &from, once_mode mode, seconds timeout)
	{
		paxshm_acquire how = session_.options(PAXSHM_EX, timeout);
		std::vector<const char *> paths(from.paths.size());

		std::transform(from.paths.begin(), from.paths.end(), paths.begin(),
			       [](const std::string &path) { return path.c_str(); });
		const paxshm_inputs sources = { sizeof(sources), static_cast<std::uint32_t>(paths.size()), paths.data(),
						from.stamp ? from.stamp->c_str() : nullptr };

		how.flags |= static_cast<std::uint32_t>(mode);
		const int rc = session_.run(how, [&](paxshm_session *s) {
			return paxshm_once_begin_from(s, marker_.c_str(), &sources, &how, nullptr, &once_);
		});

		if (rc == -ENOENT && !paths.empty())
			fail_for_file(rc, "find an input of", marker_);
		if (rc == -EACCES || rc == -EROFS || rc == -EDQUOT)
			fail_for_file(rc, "create the marker", marker_);
		if (rc < 0 && !is_not_free(rc, how))
			session_.fail(rc, "lock", key_);
		return rc;
	}

	void finish()
	{
		const int rc = paxshm_once_end(std::exchange(once_, nullptr), 1);

		if (rc == -ESTALE || rc == -ENETUNREACH || rc == -ETXTBSY)
			session_.fail(rc, "rely on", key_);
		if (rc < 0)
			fail_for_file(rc, "create the marker", marker_);
	}

private:
	const std::string marker_, key_;
	const session session_;
	paxshm_once *once_ = nullptr;
};

} // namespace detail

// Like std::call_once(), with a file as the flag: calls work() unless it is done. work() may create `marker`; otherwise
// an empty file is created. Other callers wait meanwhile. Returns false if one of them is still at work at the timeout.
template <class Work>
bool call_once(const std::string &marker, const inputs &from, once_mode mode, Work &&work, seconds timeout = forever,
	       session in = session())
{
	detail::once once(marker, in);
	const int needed = once.begin(from, mode, timeout);

	if (needed > 0) {
		std::forward<Work>(work)();
		once.finish();
	}
	return needed >= 0;
}

template <class Work>
bool call_once(const std::string &marker, const inputs &from, Work &&work, seconds timeout = forever,
	       session in = session())
{
	return paxshm::call_once(marker, from, once_mode{}, std::forward<Work>(work), timeout, in);
}

template <class Work>
bool call_once(const std::string &marker, once_mode mode, Work &&work, seconds timeout = forever,
	       session in = session())
{
	return paxshm::call_once(marker, inputs{}, mode, std::forward<Work>(work), timeout, in);
}

template <class Work>
bool call_once(const std::string &marker, Work &&work, seconds timeout = forever, session in = session())
{
	return paxshm::call_once(marker, once_mode{}, std::forward<Work>(work), timeout, in);
}

} // namespace paxshm

#endif
