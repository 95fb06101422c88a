// SPDX-License-Identifier: Apache-2.0
// Each process gets its own number from a counter.
#include <iostream>
#include <paxshm.hpp>

int main()
{
    paxshm::counter next("serial");

    next.init(1);
    std::cout << next++ << '\n';
}
