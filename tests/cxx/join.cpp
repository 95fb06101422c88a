// SPDX-License-Identifier: Apache-2.0
//
// join POOL KEY [late]: holds the lock in the pool while a child process lists the locks.
#include <cstdio>
#include <cstdlib>

#include <paxshm.hpp>

int main(int argc, char **argv)
try {
	paxshm::mutex results(argv[2]);

	if (argc > 3)
		const std::scoped_lock outside(results);
	paxshm::join(argv[1]);
	const std::scoped_lock hold(results);

	paxshm::join(argv[1]);
	return std::system("paxctl status && paxctl ls") != 0;
} catch (const paxshm::error &e) {
	std::fprintf(stderr, "%s\n", e.what());
	return 1;
}
