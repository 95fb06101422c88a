// SPDX-License-Identifier: Apache-2.0
#include <fstream>
#include <paxshm.hpp>

int main()
{
	paxshm::mutex results("results.txt");
	std::scoped_lock hold(results);

	std::ofstream("results.txt", std::ios::app) << "hello from C++\n";
}
