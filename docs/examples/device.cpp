// SPDX-License-Identifier: Apache-2.0
// At most two processes work at a time, each on its own device.
#include <iostream>
#include <paxshm_semaphore.hpp>

int main()
{
    // For the devices of one node, add its name to the key.
    paxshm::semaphore devices("devices", 2);
    paxshm::permit device = devices.acquire();

    std::cout << "using device " << device.number() << '\n';
}
