// SPDX-License-Identifier: Apache-2.0
// The processes that run this program share ten pieces of work.
#include <iostream>
#include <paxshm.hpp>

int main()
{
    // First skip the pieces that others have, then wait for them.
    for (paxshm::seconds timeout : { paxshm::seconds(0), paxshm::forever })
        for (int i = 0; i < 10; i++)
            paxshm::call_once("done/" + std::to_string(i),
                              [&] { std::cout << i << std::endl; }, timeout);
}
