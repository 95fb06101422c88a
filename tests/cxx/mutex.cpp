// SPDX-License-Identifier: Apache-2.0
//
// The C++ headers against a cluster of three hosts; cxx_test.sh runs it. The last tests end two of the hosts.
#include <paxshm_semaphore.hpp>

#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <functional>
#include <vector>

#include <sys/wait.h>

using namespace std::chrono_literals;
using std::chrono::steady_clock;

#define CHECK(condition) check(static_cast<bool>(condition), #condition, __LINE__)
#define THROWS(code, words, statement) check(throws(code, words, [&] { statement; }), #statement, __LINE__)

static_assert(!std::is_copy_constructible_v<paxshm::mutex> && !std::is_move_assignable_v<paxshm::shared_mutex>);
static_assert(!std::is_copy_constructible_v<paxshm::permit> && std::is_nothrow_move_assignable_v<paxshm::permit>);
static_assert(noexcept(std::declval<paxshm::shared_mutex>().unlock_shared()));
static_assert(std::is_nothrow_copy_constructible_v<paxshm::error>);

namespace
{

void check(bool holds, const char *text, int line)
{
	if (holds)
		return;
	std::fprintf(stderr, "mutex.cpp:%d: %s\n", line, text);
	std::_Exit(1);
}

bool throws(int code, const char *words, const std::function<void()> &action)
{
	try {
		action();
	} catch (const std::system_error &e) {
		if (e.code() == std::errc(code) && std::strstr(e.what(), words))
			return true;
		std::fprintf(stderr, "%d: %s\n", e.code().value(), e.what());
	}
	return false;
}

void in_threads(unsigned n, const std::function<void()> &action)
{
	std::vector<std::thread> threads(n);

	for (std::thread &t : threads)
		t = std::thread(action);
	for (std::thread &t : threads)
		t.join();
}

void in_child(const std::function<void()> &action)
{
	const pid_t pid = fork();
	int status = -1;

	if (pid == 0) {
		action();
		std::_Exit(0);
	}
	CHECK(waitpid(pid, &status, 0) == pid && status == 0);
}

const char *socket_of(const std::string &host)
{
	return std::getenv(("PAXSHM_SOCKET_" + host).c_str());
}

void use_host(const std::string &host)
{
	setenv("PAXSHM_SOCKET", socket_of(host), 1);
}

void end_host(const std::string &host)
{
	CHECK(std::system(("paxcluster kill --keeper \"$PAXCLUSTER_DIR\" " + host).c_str()) == 0);
}

paxshm_session *open_on_host(const std::string &host)
{
	paxshm_options options = PAXSHM_INIT(options);
	paxshm_session *s = nullptr;

	options.socket = socket_of(host);
	CHECK(paxshm_open(&s, &options) == 0);
	return s;
}

// Runs at half speed, and counts in a floating-point type.
struct slow_clock {
	using duration = std::chrono::duration<double, std::milli>;
	using rep = duration::rep;
	using period = duration::period;
	using time_point = std::chrono::time_point<slow_clock>;
	[[maybe_unused]] static constexpr bool is_steady = false;

	static time_point now()
	{
		return time_point(duration(steady_clock::now().time_since_epoch()) / 2);
	}
};

void errors_give_the_reason()
{
	paxshm::mutex m("key");

	setenv("PAXSHM_SOCKET", "no-agent.sock", 1);
	THROWS(ECONNREFUSED, "no-agent.sock", m.lock());
	THROWS(ESTALE, "\"key\": not held", m.token());
	THROWS(ESTALE, "\"/caf\xc3\xa9\\x1b\\x0a\\xc2\\x9b\"", paxshm::mutex("/caf\xc3\xa9\x1b\n\xc2\x9b").token());
	THROWS(EINVAL, "empty", paxshm::mutex(""));
	THROWS(EINVAL, "NUL", paxshm::mutex(std::string("a\0b", 3)));
	THROWS(ENAMETOOLONG, "255 bytes", paxshm::mutex(std::string(256, 'k')));
	THROWS(EINVAL, "null pointer", paxshm::mutex("key", nullptr));
	use_host("1");
}

void threads_open_one_default_session()
{
	std::atomic<paxshm_session *> seen{ nullptr };

	in_threads(16, [&] {
		paxshm_session *s = paxshm::session().native_handle(), *before = seen.exchange(s);
		CHECK(!before || before == s);
	});
}

void threads_exclude_each_other(paxshm_session *remote)
{
	const std::string key(PAXSHM_KEY_MAX, 'k');
	paxshm::mutex common(key), far(key, remote);
	std::atomic<int> inside{ 0 };
	std::uint64_t last = 0;
	const auto enter = [&](auto &m) {
		std::lock_guard hold(m);
		CHECK(++inside == 1);
		CHECK(std::exchange(last, m.token()) < m.token());
		std::this_thread::sleep_for(50us);
		inside--;
	};

	in_threads(4, [&] {
		for (int i = 0; i < 20; i++) {
			paxshm::shared_mutex own(key);
			enter(common);
			enter(own);
			enter(far);
		}
		CHECK(!paxshm::lock_was_lost());
	});
}

void a_mutex_is_not_recursive()
{
	paxshm::shared_mutex a("twice"), b("twice");

	a.lock();
	THROWS(EDEADLK, "holds it already", a.lock());
	THROWS(EDEADLK, "holds it already", b.lock_shared());
	a.unlock();
	THROWS(EDEADLK, "holds it already", std::scoped_lock both(a, b));
	a.lock_shared();
	THROWS(EDEADLK, "holds it already", a.lock());
	a.unlock_shared();
	in_threads(1, [&] { CHECK(std::unique_lock(a, 60s)); });
	CHECK(!paxshm::lock_was_lost());
}

void scoped_lock_takes_any_order()
{
	paxshm::mutex a("a"), b("b");
	std::atomic<int> next{ 0 };

	in_threads(2, [&] {
		const bool forward = next++ == 0;
		for (int i = 0; i < 200; i++)
			std::scoped_lock both(forward ? a : b, forward ? b : a);
	});
}

void a_multi_mutex_locks_all_or_none(paxshm_session *remote)
{
	paxshm::multi_mutex ab({ "all a", "all b" }), ba(std::vector<std::string>{ "all b", "all a" }, remote);
	paxshm::mutex a("all a", remote), b("all b", remote), b_here("all b");
	std::atomic<int> next{ 0 };

	THROWS(EINVAL, "twice", paxshm::multi_mutex({ "k", "k" }));
	in_threads(2, [&] {
		paxshm::multi_mutex &both = next++ ? ab : ba;
		for (int i = 0; i < 50; i++) {
			std::lock_guard hold(both);
			CHECK(both[0].token() > 0 && !both[1].owner_died());
		}
	});
	b.lock();
	CHECK(!ab.try_lock() && !ab.try_lock_shared_for(20ms) && std::unique_lock(a, 60s));
	b.unlock();
	b_here.lock();
	THROWS(EDEADLK, "\"all b\": this thread", ab.lock());
	b_here.unlock();
	CHECK(std::unique_lock(ba, 60s));
	std::shared_lock here(ab), there(ba);
	CHECK(!paxshm::lock_was_lost());
}

template <class Clock> void times_out_by(paxshm::shared_mutex &m)
{
	const auto end = Clock::now() + 20ms;

	CHECK(!m.try_lock_until(end) && Clock::now() >= end);
	CHECK(!m.try_lock_shared_until(Clock::time_point::min()));
}

void waits_end_at_their_time(paxshm_session *remote)
{
	using coarse = std::chrono::time_point<std::chrono::system_clock, std::chrono::hours>;
	paxshm::shared_mutex m("timed"), far("timed", remote);

	CHECK(m.try_lock_for(-1s)); // no time left still means one attempt
	m.unlock();
	CHECK(far.try_lock_until(steady_clock::now() - 1h));
	const auto start = steady_clock::now();
	CHECK(!m.try_lock() && !m.try_lock_shared() && !m.try_lock_for(20ms) && !m.try_lock_shared_for(0.02s));
	CHECK(steady_clock::now() - start >= 40ms);
	times_out_by<steady_clock>(m);
	times_out_by<std::chrono::system_clock>(m);
	times_out_by<slow_clock>(m);

	std::thread a([&] { CHECK(std::unique_lock(m, std::chrono::hours::max())); });
	std::thread b([&] { CHECK(std::shared_lock(m, coarse::max())); });
	std::this_thread::sleep_for(50ms);
	far.unlock();
	a.join();
	b.join();
}

void readers_share(paxshm_session *remote)
{
	paxshm::shared_mutex m("table"), far("table", remote);
	std::shared_lock here(m), there(far);

	in_threads(2, [&] {
		CHECK(std::shared_lock(m, 60s));
		CHECK(!m.try_lock());
	});
	there.unlock();
	CHECK(!far.try_lock_for(20ms));
	here.unlock();
	CHECK(std::unique_lock(far, 60s));
}

void a_writer_becomes_a_reader(paxshm_session *remote)
{
	paxshm::shared_mutex m("convert"), far("convert", remote);

	THROWS(ESTALE, "cannot downgrade \"convert\"", m.downgrade());
	{
		std::unique_lock hold(m);
		const std::uint64_t token = m.token();

		CHECK(!far.try_lock_shared());
		m.downgrade();
		CHECK(m.token() == token && std::shared_lock(far, 60s));
		CHECK(!far.try_lock());
	}
	CHECK(!paxshm::lock_was_lost() && std::unique_lock(far, 60s));
}

void permits_have_their_own_numbers(paxshm_session *remote)
{
	const paxshm::semaphore here("permits", 2), there("permits", 2, remote);
	paxshm::permit first = here.acquire(), second = here.try_acquire_until(steady_clock::now() + 60s), none;

	THROWS(EINVAL, "1 to 1023 permits, not 0", paxshm::semaphore("k", 0));
	THROWS(EINVAL, "not 1024", paxshm::semaphore("k", PAXSHM_PERMITS_MAX + 1));
	THROWS(EINVAL, "empty", paxshm::semaphore("", 1));
	THROWS(ESTALE, "not held", none.token());
	CHECK(first.number() == 0 && second.number() == 1 && first.token() < second.token() && !none);
	CHECK(!here.try_acquire() && !there.try_acquire_for(20ms) && !there.try_acquire_until(slow_clock::now() + 5ms));
	in_threads(1, [&] { first.release(); });
	CHECK(!first && there.acquire().number() == 0);
	in_child([&] {
		second.release();
		CHECK(paxshm::lock_was_lost());
		first = here.acquire(); // the child dies with it
		CHECK(first.number() == 0);
	});
	first = there.acquire();
	second = std::move(first);
	CHECK(second.number() == 0 && here.acquire().number() == 1 && !paxshm::lock_was_lost());
}

void a_value_outlasts_the_unlock(paxshm_session *remote)
{
	const std::string bytes = std::string(PAXSHM_VALUE_MAX - 1, '\0') + ' ';
	paxshm::shared_mutex m("value"), far("value", remote);

	THROWS(ESTALE, "not held", m.value());
	m.lock();
	CHECK(m.value().empty());
	THROWS(EMSGSIZE, "32", m.set_value(bytes + 'x'));
	m.set_value(bytes);
	in_threads(1, [&] { THROWS(ESTALE, "not held", m.set_value("another thread")); });
	m.unlock();
	far.lock_shared();
	CHECK(far.value() == bytes);
	THROWS(EBADF, "shared", far.set_value("reader"));
	far.unlock_shared();
	THROWS(EILSEQ, "number", paxshm::counter("value").load());
	std::lock_guard hold(m);
	m.set_value({});
	CHECK(m.value().empty());
}

void a_counter_gives_no_number_twice(paxshm_session *remote)
{
	paxshm::counter here("counter"), there("counter", remote);
	paxshm::mutex m("counter", remote);
	std::atomic<int> seen[40] = {};

	THROWS(ENODATA, "cannot count \"counter\"", here++);
	here.store(0);
	in_threads(4, [&] {
		for (int i = 0; i < 10; i++)
			CHECK(seen[i % 2 ? here++ : there++]++ == 0);
	});
	CHECK(here.fetch_add(-50) == 40 && there.load() == -10);
	there.store(INT64_MAX);
	THROWS(EOVERFLOW, "64 bits", here++);
	in_child([&] { CHECK(here.load() == INT64_MAX); });
	std::lock_guard hold(m);
	THROWS(ETIMEDOUT, "deadline", here.fetch_add(-1, 20ms));
	THROWS(EDEADLK, "holds its mutex", there.load());
}

void init_leaves_what_exists(paxshm_session *remote)
{
	const std::string key = paxshm::file_key("a-counter-that-each-task-of-an-array-creates-unless-it-exists");
	paxshm::counter here(key), there(key, remote);

	CHECK(here.init(5) && here++ == 5 && !there.init(5) && there++ == 6);
}

void a_path_is_the_key_of_its_file_or_is_refused()
{
	const std::filesystem::path relative = "count", absolute = "/data/count";
	const std::filesystem::path long_path = absolute / std::string(200, 'd') / std::string(200, 'f');

	THROWS(EINVAL, "relative path", paxshm::mutex{ relative });
	THROWS(EINVAL, "relative path", paxshm::shared_mutex{ relative });
	THROWS(EINVAL, "relative path", paxshm::semaphore(relative, 1));
	THROWS(EINVAL, "relative path", paxshm::multi_mutex({ absolute, relative }));
	CHECK(paxshm::mutex(absolute).key() == "/data/count");
	CHECK(paxshm::mutex(long_path).key() == paxshm::file_key(long_path));
}

void work_is_done_once(paxshm_session *remote)
{
	const std::string marker = "the-markers-of-work-that-is-done-once-and-only-once/first";
	std::atomic<int> runs{ 0 };

	CHECK(paxshm::file_key("./" + marker) == paxshm::file_key(marker));
	THROWS(ENOTDIR, "resolve the path \"mutex/a\": Not a directory", paxshm::file_key("mutex/a"));
	THROWS(EINVAL, "resolve the path", paxshm::file_key(std::string("a\0b", 3)));
	THROWS(EIO, "failed", paxshm::call_once(marker, [] { throw paxshm::error(-EIO, "failed"); }));
	in_threads(4, [&] {
		CHECK(paxshm::call_once(marker, [&] {
			CHECK(!paxshm::call_once(marker, std::abort, 0s, remote));
			CHECK(!paxshm::call_once(marker, std::abort, 20ms));
			runs++;
		}));
		CHECK(runs == 1);
	});
	CHECK(paxshm::call_once(marker, std::abort, 0s, remote) && access(marker.c_str(), F_OK) == 0);
	THROWS(EISDIR, "create .paxshm-done in it", paxshm::call_once("/usr", std::abort));
	THROWS(ENOTDIR, "create the marker",
	       paxshm::call_once("late/marker", [] { CHECK(link("mutex", "late") == 0); }));

	THROWS(EIO, "failed", paxshm::call_once("output", [] {
		       CHECK(link("mutex", "output") == 0);
		       throw paxshm::error(-EIO, "failed");
	       }));
	THROWS(ENOENT, "output", paxshm::call_once("output", paxshm::once_mode::clean, [] {}));
	CHECK(paxshm::call_once("output", paxshm::once_mode::resume, [&] { runs++; }) && runs == 2);
	CHECK(paxshm::call_once("output", std::abort));

	const paxshm::inputs first{ { "output" }, "first" };

	CHECK(paxshm::call_once("made", first, [&] { runs++; }) && paxshm::call_once("made", first, std::abort));
	CHECK(paxshm::call_once("made", { { "output" } }, paxshm::once_mode::resume, [&] { runs++; }) && runs == 4);
	THROWS(ETXTBSY, "an input has changed", paxshm::call_once("made", first, [] { unlink("output"); }));
	THROWS(ENOENT, "find an input", paxshm::call_once("made", first, std::abort));
}

void a_condition_variable_releases_the_lock()
{
	paxshm::mutex m("queue");
	std::condition_variable_any changed;
	bool ready = false;
	std::unique_lock hold(m);
	std::thread producer([&] {
		std::lock_guard producing(m);
		ready = true;
		changed.notify_one();
	});

	CHECK(changed.wait_for(hold, 60s, [&] { return ready; }));
	producer.join();
}

void a_child_has_its_own_session()
{
	paxshm::mutex held("parent"), left("child");
	std::lock_guard hold(held);

	in_child([&] {
		CHECK(!held.try_lock());
		held.unlock();
		CHECK(paxshm::lock_was_lost() && !held.try_lock());
		left.lock();
		CHECK(!left.owner_died());
	});
	CHECK(held.token() > 0);
	THROWS(EIO, "no repair", std::lock_guard repair(left); throw paxshm::error(-EIO, "no repair"));
	for (const bool died : { true, false }) {
		std::lock_guard repair(left);
		CHECK(left.owner_died() == died);
	}
}

void a_fork_while_a_thread_opens_the_session_does_not_hang()
{
	paxshm::detail::opener = getpid();
	in_child([] { paxshm::session().native_handle(); });
	paxshm::detail::opener = 0;
}

void names_and_messages(paxshm::session remote)
{
	const std::string bytes("a\0b ", 4);
	paxshm::session s;

	CHECK(!s.find("echo", 0s));
	THROWS(ESRCH, "call \"echo\"", s.call("echo", ""));
	CHECK(remote.register_name("echo", "port 1", 0s));
	CHECK(s.find("echo") == "port 1" && s.find("echo", 0s) == "port 1");
	CHECK(!s.register_name("echo", "", 0s) && !s.register_name("echo", "", 20ms));
	THROWS(EEXIST, "taken", (void)remote.register_name("echo"));
	std::thread echo([&] {
		std::this_thread::sleep_for(50ms); // the sender must wait for the first receive
		const paxshm::message note = remote.receive().value(), request = remote.receive().value();
		CHECK(note.call == 0 && note.bytes.empty() && static_cast<pid_t>(note.from.pid) == getpid());
		CHECK(note.uid == geteuid());
		remote.reply(request, request.bytes);
	});
	s.send("echo", "");
	CHECK(s.call("echo", bytes) == bytes);
	echo.join();
	CHECK(!remote.receive(0s));
	THROWS(ETIMEDOUT, "deadline", s.call("echo", "", 20ms));
	THROWS(EMSGSIZE, "too long", s.send("echo", std::string(PAXSHM_MESSAGE_MAX + 1, 'x')));
	remote.unregister_name("echo");
	CHECK(s.register_name("echo"));
}

// The first receiver ends without a reply. The second one has waited for the name.
void an_idempotent_call_is_repeated()
{
	paxshm_session *first = nullptr;
	paxshm::session s;

	CHECK(paxshm_open(&first, nullptr) == 0 && paxshm::session(first).register_name("again"));
	std::thread second([&] {
		CHECK(s.register_name("again"));
		s.reply(s.receive().value(), "second");
	});
	std::thread ends([&] {
		while (paxshm_name_waiters(first, "again", 5, nullptr, 0) < 1)
			std::this_thread::sleep_for(1ms);
		CHECK(paxshm::session(first).receive() && paxshm_close(first) == 0);
	});
	CHECK(s.call("again", "", 60s, true) == "second");
	ends.join();
	second.join();
	s.unregister_name("again");
}

void a_lost_lock_is_reported_and_the_session_renewed()
{
	in_child([] {
		use_host("3");
		paxshm_session *ended = paxshm::session().native_handle();
		paxshm::mutex m("lost"), next("next"), given("given", ended);
		{
			std::lock_guard hold(m);
			end_host("3");
			for (struct paxshm_status st = PAXSHM_INIT(st); paxshm_status(ended, 0, &st) != -ENOTCONN;)
				std::this_thread::sleep_for(10ms);
			THROWS(ESTALE, "lost", m.token());
		}
		use_host("1");
		CHECK(std::unique_lock(next));
		CHECK(paxshm::lock_was_lost() && !paxshm::lock_was_lost());
		THROWS(ENOTCONN, "has ended", given.lock());
	});
}

void one_thread_of_a_deadlock_throws()
{
	THROWS(EBUSY, "open already", paxshm::throw_on_deadlock());
	in_child([] {
		paxshm::mutex m[2] = { paxshm::mutex("left"), paxshm::mutex("right") };
		std::atomic<unsigned> threads{ 0 }, holding{ 0 }, thrown{ 0 };

		paxshm::throw_on_deadlock();
		in_threads(2, [&] {
			const unsigned i = threads++;
			const std::scoped_lock first(m[i]);

			for (holding++; holding < 2;)
				std::this_thread::yield();
			thrown += throws(EDEADLK, "deadlock", [&] { const std::scoped_lock second(m[1 - i]); });
		});
		CHECK(thrown == 1);
	});
}

void a_nested_command_is_a_possible_deadlock(paxshm::session remote)
{
	CHECK(remote.find_deadlock("nest").empty());
	THROWS(EINVAL, "search for a deadlock", remote.find_deadlock(""));
	std::FILE *outer = popen("paxctl lock -o nest -- sh -c 'paxctl lock nest true & cat'", "w");
	std::vector<paxshm_deadlock_member> cycle;

	while ((cycle = remote.find_deadlock("nest")).empty())
		std::this_thread::sleep_for(50ms);
	CHECK(cycle.size() == 1 && cycle[0].flags == PAXSHM_ENCLOSED && std::memcmp(cycle[0].key, "nest", 5) == 0);
	CHECK(pclose(outer) == 0);
}

void without_a_quorum_attempts_fail()
{
	paxshm::mutex m("cold");

	end_host("2");
	CHECK(!m.try_lock_for(50ms) && !m.try_lock());
}

} // namespace

int main()
{
	paxshm_session *remote = open_on_host("2");

	errors_give_the_reason();
	threads_open_one_default_session();
	threads_exclude_each_other(remote);
	a_mutex_is_not_recursive();
	scoped_lock_takes_any_order();
	a_multi_mutex_locks_all_or_none(remote);
	waits_end_at_their_time(remote);
	readers_share(remote);
	a_writer_becomes_a_reader(remote);
	permits_have_their_own_numbers(remote);
	a_value_outlasts_the_unlock(remote);
	a_counter_gives_no_number_twice(remote);
	init_leaves_what_exists(remote);
	a_path_is_the_key_of_its_file_or_is_refused();
	work_is_done_once(remote);
	a_condition_variable_releases_the_lock();
	one_thread_of_a_deadlock_throws();
	a_nested_command_is_a_possible_deadlock(remote);
	a_child_has_its_own_session();
	a_fork_while_a_thread_opens_the_session_does_not_hang();
	names_and_messages(remote);
	an_idempotent_call_is_repeated();
	a_lost_lock_is_reported_and_the_session_renewed();
	without_a_quorum_attempts_fail();
}
