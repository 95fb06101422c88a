// SPDX-License-Identifier: Apache-2.0
// A reader with a timeout, and a writer that notices failures.
#include <iostream>
#include <paxshm.hpp>

using namespace std::chrono_literals;

paxshm::shared_mutex store("store");

int main()
try {
    paxshm::keep_running(); // only for a store that rejects old tokens
    if (std::shared_lock reading(store, 30s); reading)
        std::cout << "reading\n";
    {
        std::unique_lock writing(store);
        if (store.owner_died())
            std::cout << "repairing what the last writer left\n";
        std::cout << "writing with token " << store.token() << '\n';
    }
    if (paxshm::lock_was_lost())
        std::cout << "another process may have written at the same time\n";
} catch (const std::system_error &e) {
    std::cerr << e.what() << '\n';
    return 1;
}
