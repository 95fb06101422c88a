// SPDX-License-Identifier: Apache-2.0
// The processes that run this program share ten pieces of work.
#include <fstream>
#include <iostream>
#include <paxshm_each.hpp>

int main()
{
    std::vector<std::string> items;
    for (int i = 0; i < 10; i++)
        items.push_back(std::to_string(i));

    for (paxshm::piece &piece : paxshm::each(items, "squares/{}")) {
        std::ofstream file(piece.output());
        file << piece.index() * piece.index() << '\n';
        file.close();
        if (!file)
            continue; // The piece has failed, and the end of the loop throws.
        piece.done();
        std::cout << piece.item() << std::endl;
    }
}
