// SPDX-License-Identifier: Apache-2.0
//
// probe: the operations of table.py in C++.
#include <functional>
#include <iostream>
#include <map>

#include <paxshm_semaphore.hpp>

int main()
{
	std::string name;

	for (std::size_t count, size, n_keys; std::cin >> name >> count >> size >> n_keys;) {
		std::vector<std::string> keys(n_keys);
		std::deque<paxshm::mutex> mutexes;
		const std::string bytes(size, 'x');
		const paxshm::session session;

		for (std::string &key : keys) {
			std::cin >> key;
			mutexes.emplace_back(key);
		}
		const std::map<std::string, std::function<void(std::size_t)>> operations = {
			{ "lock", [&](auto i) { std::lock_guard hold(mutexes[i]); } },
			{ "several",
			  [&](auto) {
				  paxshm::multi_mutex all(keys);
				  std::lock_guard hold(all);
			  } },
			{ "file",
			  [&](auto i) {
				  paxshm::mutex file(paxshm::file_key(keys[i]));
				  std::lock_guard hold(file);
			  } },
			{ "permit", [&](auto i) { paxshm::semaphore(keys[i], size).acquire().release(); } },
			{ "count", [&](auto i) { paxshm::counter(keys[i]).fetch_add(1); } },
			{ "once", [&](auto i) { paxshm::call_once(keys[i], [] {}); } },
			{ "find", [&](auto i) { session.find(keys[i]); } },
			{ "send", [&](auto i) { session.send(keys[i], bytes); } },
			{ "call", [&](auto i) { session.call(keys[i], bytes); } },
		};
		const auto &operation = operations.at(name);
		const std::uint64_t began_ns = paxshm_deadline_ms(0);

		for (std::size_t i = 0; count--; i = i + 1 < n_keys ? i + 1 : 0)
			operation(i);
		std::cout << paxshm_deadline_ms(0) - began_ns << std::endl;
	}
}
