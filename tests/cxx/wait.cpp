// SPDX-License-Identifier: Apache-2.0
// wait KEY SECONDS: for tests/cluster/spaces/spaces_wait_test.sh. Another thread waits for the default session
// all the time.
#include <paxshm.hpp>

#include <cstdlib>
#include <thread>

int main(int argc, char **argv)
{
	if (argc != 3)
		return 64;
	const double seconds = std::strtod(argv[2], nullptr);
	paxshm::mutex mutex(argv[1]);

	std::thread([key = std::string(argv[1]) + ".other"] {
		paxshm::mutex other(key);

		other.lock();
		other.unlock();
	}).detach();
	if (seconds < 0)
		mutex.lock();
	else if (!mutex.try_lock_for(paxshm::seconds(seconds)))
		std::_Exit(75);
	std::_Exit(0);
}
