// SPDX-License-Identifier: Apache-2.0
// Locks two keys at once.
#include <iostream>
#include <paxshm.hpp>

int main()
{
    paxshm::multi_mutex both({ "input", "output" });  // or a vector of strings
    std::scoped_lock hold(both);

    std::cout << "writing with token " << both[1].token() << '\n';
}
