// SPDX-License-Identifier: Apache-2.0
// The process with an argument hands out numbers, and the others ask for one.
#include <iostream>
#include <paxshm.hpp>

int main(int argc, char **)
{
    paxshm::session s;

    if (argc > 1 && s.register_name("tickets"))
        for (int n = 1; auto request = s.receive(); n++)
            s.reply(*request, std::to_string(n));
    s.find("tickets");
    std::cout << s.call("tickets", "next") << '\n';
}
