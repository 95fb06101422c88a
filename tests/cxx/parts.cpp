// SPDX-License-Identifier: Apache-2.0
//
// parts LIBRARY CASE: checks which default session this program and a build of part.cpp use.
#include <cassert>
#include <cstddef>

#include <dlfcn.h>
#include <sys/wait.h>

#include "part.hpp"

using state = paxshm::detail::process_state; // must fit lib/open/cxx_default_session.c of every release
static_assert(sizeof(state) <= 16 && alignof(state) <= 8 && offsetof(state, session) == 0);
static_assert(offsetof(state, opener) == sizeof(void *) && offsetof(state, settings) == sizeof(void *) + 4);

static bool is_free()
{
	return std::system("paxctl lock -n store -- true 2>/dev/null") == 0;
}

static void pass_lock(const part &from, const part &to)
{
	from.lock();
	assert(!is_free());
	to.unlock();
	assert(is_free());
}

// Returns only if one of two threads in a deadlock gets an exception.
static void survive_deadlock(paxshm_session *s)
{
	std::atomic<int> holders{ 0 };
	auto take = [&](const char *first, const char *second) {
		paxshm::mutex one(first, s), other(second, s);
		const std::lock_guard hold(one);

		for (holders++; holders < 2;)
			std::this_thread::yield();
		try {
			const std::lock_guard both(other);
		} catch (const paxshm::error &e) {
			assert(e.code().value() == EDEADLK);
		}
	};
	std::thread rival(take, "left", "right");

	take("right", "left");
	rival.join();
}

int main(int, char **argv)
{
	void *const library = dlopen(argv[1], RTLD_NOW | RTLD_LOCAL);
	const std::string_view name = argv[2];

	assert(library);
	const part &other = *reinterpret_cast<const part *(*)()>(dlsym(library, "get_part"))();

	if (name == "fork") {
		int status = 0;

		pass_lock(this_part, other);
		if (fork() == 0)
			pass_lock(other, this_part);
		else
			assert(wait(&status) > 0 && status == 0);
	} else if (name == "dlclose") {
		other.lock();
		assert(dlclose(library) == 0);
		this_part.unlock();
		assert(is_free());
	} else if (name == "race") {
		paxshm_session *theirs = nullptr;
		std::thread rival([&] { theirs = other.session(); });
		paxshm_session *const ours = this_part.session();

		rival.join();
		assert(ours == theirs);
	} else if (name == "early_flag") {
		this_part.throw_on_deadlock();
		other.throw_on_deadlock();
		pass_lock(other, this_part);
		survive_deadlock(other.session());
	} else if (name == "own_flag") {
		other.throw_on_deadlock();
		paxshm_session *const theirs = other.session();

		assert(this_part.session() != theirs);
	} else if (name == "late_socket") {
		this_part.session();
		setenv("PAXSHM_SOCKET", std::getenv("PAXSHM_SOCKET_2"), 1);
		assert(std::string_view(paxshm_socket(other.session())) == std::getenv("PAXSHM_SOCKET"));
	} else {
		this_part.lock();
		if (name == "late_flag")
			other.throw_on_deadlock();
		if (name == "late_join")
			other.join(std::getenv("POOL"));
		assert(other.session() != this_part.session());
		assert(std::string_view(paxshm_socket(other.session())) == std::getenv("PAXSHM_SOCKET"));
		this_part.unlock();
		assert(!paxshm::lock_was_lost());
		pass_lock(other, other);
	}
}
