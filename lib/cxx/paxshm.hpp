// SPDX-License-Identifier: Apache-2.0
//
// paxshm for C++17: mutexes that exclude the threads of all processes of a cluster, counters, names and messages.
//
//	paxshm::mutex results("results.h5");
//	std::scoped_lock hold(results);
//
// The holder of a lock is a thread, and libpaxshm keeps track of it (paxshm_lock_with()). So a mutex is little more
// than a key, and all mutexes of one key are the same lock. Every function may be called from any thread.
#ifndef PAXSHM_HPP
#define PAXSHM_HPP

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <deque>
#include <initializer_list>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include <paxshm.h>
#include <unistd.h>

namespace paxshm
{

// What every failure throws. code() is the errno of the C call, and what() is one line for the user.
class error : public std::system_error
{
public:
	error(int rc, const std::string &line) : system_error(-rc, std::generic_category()), line_(shown(line))
	{
	}

	const char *what() const noexcept override
	{
		return line_.what();
	}

private:
	// A key may have control characters, which a terminal would obey: those of ASCII, and C1 in UTF-8.
	static std::string shown(const std::string &line)
	{
		std::string text = "paxshm: ";
		auto is_c1 = [&](std::size_t i) { return line[i] == '\xc2' && (line[i + 1] & 0xe0) == 0x80; };

		for (std::size_t i = 0; i < line.size(); i++) {
			auto byte = static_cast<unsigned char>(line[i]);

			if (byte < ' ' || byte == 0x7f || is_c1(i) || (i && is_c1(i - 1)))
				text += { '\\', 'x', "0123456789abcdef"[byte / 16], "0123456789abcdef"[byte % 16] };
			else
				text += line[i];
		}
		return text;
	}

	std::runtime_error line_; // a string whose copy cannot throw
};

using seconds = std::chrono::duration<double>; // every duration converts to it without overflow
inline constexpr seconds forever = seconds::max();

struct message {
	std::string bytes;
	paxshm_who from;
	std::uint64_t call;               // 0: the sender expects no reply
	std::optional<std::uint32_t> uid; // of the sender, if it is known
};

namespace detail
{

inline std::atomic<paxshm_session *> default_session{ nullptr };
inline std::atomic<pid_t> opener{ 0 }; // the process in which a thread is opening the default session
inline std::atomic<std::uint32_t> default_flags{ 0 };
inline thread_local bool lock_lost = false;

// Whether calls on the session can still succeed: this process opened it, and it has not ended.
inline bool usable(paxshm_session *s)
{
	struct paxshm_status status = PAXSHM_INIT(status);

	return s && paxshm_status(s, 0, &status) == 0;
}

// Returns a usable default session. The one that it replaces is never closed, because other threads may be using it.
// A std::mutex cannot make the threads take turns here: it would stay locked in a child that is forked meanwhile.
inline paxshm_session *renew_default_session()
{
	const pid_t self = getpid();

	while (opener.exchange(self) == self)
		std::this_thread::sleep_for(std::chrono::milliseconds(1));
	paxshm_session *s = default_session;
	paxshm_options how = PAXSHM_INIT(how);

	how.flags = default_flags;
	const int rc = usable(s) ? 0 : paxshm_open(&s, &how);
	default_session = s;
	opener = 0;
	if (rc < 0)
		throw error(rc, paxshm_open_reason());
	return s;
}

inline std::uint64_t deadline_after(seconds timeout)
{
	constexpr seconds century = std::chrono::hours(100 * 365 * 24);

	if (timeout > century)
		return 0;
	return paxshm_deadline_ms(0) + (timeout.count() > 0 ? static_cast<std::uint64_t>(timeout.count() * 1e9) : 0);
}

// Subtracts in floating point, because time_point::max() of a coarse duration overflows every finer one.
template <class Clock, class Duration> seconds time_left(const std::chrono::time_point<Clock, Duration> &end)
{
	using wide = std::chrono::duration<long double>;

	return wide(end.time_since_epoch()) - wide(Clock::now().time_since_epoch());
}

// The library waits by the monotonic clock. `Clock` may be slower, or may have been set back meanwhile.
template <class Clock, class Duration, class Attempt>
auto try_until(const std::chrono::time_point<Clock, Duration> &end, const Attempt &attempt)
{
	for (seconds left = time_left(end);;)
		if (auto result = attempt(left); result || (left = time_left(end)) <= seconds::zero())
			return result;
}

class key_lock;

} // namespace detail

// Opens the default session with PAXSHM_DEADLOCKS: of each deadlock, one lock() throws. Call it before the first use.
inline void throw_on_deadlock()
{
	if (!detail::default_flags && detail::usable(detail::default_session))
		throw error(-EBUSY, "the default session is open already: call throw_on_deadlock() earlier");
	detail::default_flags = PAXSHM_DEADLOCKS;
}

class counter;
class multi_mutex;
class permit;
class semaphore;

// Refers to a session, and does not own it: the process's default session, or one that the caller has opened. The
// default session opens on first use, and again in a forked child or after it has ended.
class session
{
public:
	constexpr session() noexcept = default;

	// The caller keeps `s` open while this object, or a mutex that was made with it, is in use.
	session(paxshm_session *s) : given_(s)
	{
		if (!s)
			throw error(-EINVAL, "the session is a null pointer: open it before the mutex is made");
	}

	// For the calls of paxshm.h. Do not close the default session.
	paxshm_session *native_handle() const
	{
		return given_ ? given_ : detail::renew_default_session();
	}

	// Gives this process the name and publishes `address`. Returns false if the name is still taken at the timeout.
	[[nodiscard]] bool register_name(std::string_view name, const std::string &address = "",
					 seconds timeout = forever) const
	{
		const std::uint64_t deadline = detail::deadline_after(timeout);

		if (address.find('\0') != address.npos)
			fail(-EINVAL, "register", name);
		return in_time("register", name, [&](paxshm_session *s) {
			return paxshm_register_wait(s, name.data(), name.size(), address.c_str(), deadline);
		});
	}

	void unregister_name(std::string_view name) const
	{
		if (const int rc = paxshm_unregister(native_handle(), name.data(), name.size()); rc < 0)
			fail(rc, "unregister", name);
	}

	// Waits until a process that has the name is ready, and returns its address. Returns nothing at the timeout.
	std::optional<std::string> find(std::string_view name, seconds timeout = forever) const
	{
		struct paxshm_find how = PAXSHM_INIT(how);
		paxshm_name_info info = PAXSHM_INIT(info);

		how.flags = PAXSHM_FIND_READY;
		how.deadline_ns = detail::deadline_after(timeout);
		if (!in_time("find", name,
			     [&](paxshm_session *s) { return paxshm_find(s, name.data(), name.size(), &how, &info); }))
			return std::nullopt;
		return std::string(info.address, info.address_len);
	}

	// Sends to the process that has the name. Waits until that process has called receive() once.
	void send(std::string_view name, std::string_view bytes, seconds timeout = forever) const
	{
		to_name("send to", name, [&](paxshm_session *s, const paxshm_name *n) {
			return paxshm_name_send(s, n, bytes.data(), bytes.size(), detail::deadline_after(timeout));
		});
	}

	// Like send(), and returns the reply.
	std::string call(std::string_view name, std::string_view bytes, seconds timeout = forever) const
	{
		paxshm_message m = PAXSHM_INIT(m);

		to_name("call", name, [&](paxshm_session *s, const paxshm_name *n) {
			return paxshm_name_call(s, n, bytes.data(), bytes.size(), detail::deadline_after(timeout), &m);
		});
		return std::string(static_cast<const char *>(m.bytes), m.len);
	}

	// Takes the next message for this session. Returns nothing at the timeout.
	std::optional<message> receive(seconds timeout = forever) const
	{
		const std::uint64_t deadline = detail::deadline_after(timeout);
		paxshm_message m = PAXSHM_INIT(m);

		m.uid = PAXSHM_UID_UNKNOWN; // an older library does not write it
		if (!in_time("receive", {}, [&](paxshm_session *s) { return paxshm_recv(s, &m, deadline); }))
			return std::nullopt;
		return message{ std::string(static_cast<const char *>(m.bytes), m.len), m.from, m.call,
				m.uid == PAXSHM_UID_UNKNOWN ? std::nullopt : std::make_optional(m.uid) };
	}

	void reply(const message &to, std::string_view bytes) const
	{
		paxshm_message m = PAXSHM_INIT(m);

		m.from = to.from;
		m.call = to.call;
		if (const int rc = paxshm_reply(native_handle(), &m, bytes.data(), bytes.size()); rc < 0)
			fail(rc, "reply", {});
	}

	// Returns the cycle of waits that keeps the lock held, as paxshm_deadlock() does. Empty: none was found.
	std::vector<paxshm_deadlock_member> find_deadlock(std::string_view key) const
	{
		std::vector<paxshm_deadlock_member> members(PAXSHM_DEADLOCK_MAX);
		const int n = run([&](paxshm_session *s) {
			members[0].size = sizeof(members[0]);
			return paxshm_deadlock(s, key.data(), key.size(), 0, members.data(), members.size());
		});

		if (n < 0)
			fail(n, "search for a deadlock of", key);
		members.resize(static_cast<std::size_t>(n));
		return members;
	}

private:
	friend class detail::key_lock;
	friend class counter;
	friend class multi_mutex;
	friend class permit;
	friend class semaphore;

	// Null before the first use of the default session.
	paxshm_session *current() const noexcept
	{
		return given_ ? given_ : detail::default_session.load(std::memory_order_acquire);
	}

	// Makes a call that may be repeated in a new default session. Only a failure pays for testing the session.
	template <class Call> int run(const Call &c_call) const
	{
		paxshm_session *s = current();
		const int rc = s ? c_call(s) : -ENOTCONN;

		if (given_ || (rc != -ENOTCONN && rc != -EPERM) || detail::usable(s))
			return rc;
		return c_call(detail::renew_default_session());
	}

	template <class Call> bool in_time(const char *verb, std::string_view key, const Call &c_call) const
	{
		const int rc = run(c_call);

		if (rc < 0 && rc != -ETIMEDOUT)
			fail(rc, verb, key);
		return rc >= 0;
	}

	// For a call that must not be repeated: a message would be sent twice, or a counter would skip a number.
	paxshm_session *tested() const
	{
		return given_ || detail::usable(current()) ? current() : detail::renew_default_session();
	}

	template <class Call> void to_name(const char *verb, std::string_view name, const Call &c_call) const
	{
		paxshm_session *s = tested();
		paxshm_name n;
		int rc = paxshm_name_init(&n, name.data(), name.size(), nullptr);

		if (rc < 0 || (rc = c_call(s, &n)) < 0)
			fail(rc, verb, name);
	}

	[[noreturn]] void fail(int rc, const char *verb, std::string_view key) const
	{
		const char *obstacle = rc == -ENETUNREACH || rc == -ETIMEDOUT ? paxshm_obstacle(current()) : nullptr;
		const std::string quoted = key.empty() ? "" : " \"" + std::string(key.substr(0, key.find('\0'))) + '"';

		throw error(rc, "cannot " + (verb + quoted) + ": " + (obstacle ? obstacle : paxshm_strerror(rc)));
	}

	paxshm_session *given_ = nullptr;
};

// Returns whether an unlock of this thread has found its lock lost since the last call. Another process may then have
// held the lock at the same time. Unlocks cannot report that themselves, because destructors call them.
[[nodiscard]] inline bool lock_was_lost() noexcept
{
	return std::exchange(detail::lock_lost, false);
}

namespace detail
{

inline paxshm_acquire options(paxshm_mode mode, seconds timeout)
{
	paxshm_acquire how = PAXSHM_INIT(how);

	how.mode = mode;
	if (timeout > seconds::zero()) {
		how.deadline_ns = deadline_after(timeout);
	} else {
		how.flags = PAXSHM_NOWAIT;
		how.no_quorum = PAXSHM_RETURN;
	}
	return how;
}

// No quorum is no error for try_lock(): std::scoped_lock then calls lock(), which waits for a quorum.
inline bool is_not_free(int rc, const paxshm_acquire &how)
{
	return rc == -EBUSY || rc == -ETIMEDOUT || (rc == -ENETUNREACH && how.flags == PAXSHM_NOWAIT);
}

// The standard's ways to lock, made of `bool Mutex::acquire(mode, timeout)`. A mutex decides which ones are public.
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
	key_lock(const key_lock &) = delete;
	key_lock &operator=(const key_lock &) = delete;

	// See lock_was_lost().
	void unlock() noexcept
	{
		// Another thread may destroy the mutex as soon as the lock is free: the library reads the key before.
		if (paxshm_unlock(session_.current(), key_.c_str()) < 0)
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

	// Stores up to 32 bytes, which outlast the unlock; none erases the value. This thread holds the lock exclusively.
	void set_value(std::string_view bytes)
	{
		as_holder("set the value of",
			  [&](paxshm_lock_handle *l) { return paxshm_lock_set_value(l, bytes.data(), bytes.size()); });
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
		const paxshm_acquire how = options(mode, timeout);
		paxshm_grant grant = PAXSHM_INIT(grant);
		const int rc = session_.run(
			[&](paxshm_session *s) { return paxshm_lock_with(s, key_.c_str(), &how, &grant); });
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

// Like shared_mutex, for several keys: it locks all or none. It waits for them in the order of the keys, so threads that
// hold no other lock cannot deadlock. Unlike std::scoped_lock of several mutexes, it keeps its place in each queue.
class multi_mutex : public detail::lockable<multi_mutex>
{
public:
	// Contacts no agent. The keys are as for mutex, and differ from each other.
	explicit multi_mutex(const std::vector<std::string> &keys, session in = session()) : session_(in)
	{
		for (const std::string &key : keys) {
			keys_.push_back(mutexes_.emplace_back(key, in).key().c_str());
			if (std::count(keys.begin(), keys.end(), key) > 1)
				throw error(-EINVAL, "the key \"" + key + "\" is given twice");
		}
	}

	// Without it, {"a", "b"} would be taken for a pair of iterators.
	explicit multi_mutex(std::initializer_list<std::string> keys, session in = session())
	    : multi_mutex(std::vector<std::string>(keys), in)
	{
	}

	using lockable::lock_shared;
	using lockable::try_lock_shared;
	using lockable::try_lock_shared_for;
	using lockable::try_lock_shared_until;
	using lockable::unlock_shared;

	void unlock() noexcept
	{
		// No other thread can lock all keys, and then destroy this object, before the last one is free.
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
		const paxshm_acquire how = detail::options(mode, timeout);
		std::vector<paxshm_grant> grants(keys_.size(), paxshm_fresh<paxshm_grant>::make());
		const int rc = session_.run([&](paxshm_session *s) {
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
	std::deque<mutex> mutexes_; // a mutex cannot be moved
	std::vector<const char *> keys_;
};

// Like std::atomic<std::int64_t>. It exists from the first store() on. A call that throws may take effect.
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

	// Returns the number before the addition.
	std::int64_t fetch_add(std::int64_t by, seconds timeout = forever)
	{
		const std::string &key = mutex_.key();
		std::int64_t before = 0;
		const int rc = paxshm_count(session_.tested(), key.data(), key.size(), by,
					    detail::deadline_after(timeout), &before);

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

} // namespace paxshm

#endif
