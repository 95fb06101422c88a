// SPDX-License-Identifier: Apache-2.0
// MPI ranks take turns. The program starts the agents itself, so it needs only mpirun.
#include <iostream>
#include <paxshm.hpp>
#include <paxshm_mpi.h>

int main()
{
    paxshm_session *s;

    MPI_Init(nullptr, nullptr);
    if (paxshm_mpi_open(MPI_COMM_WORLD, &s) < 0) {
        std::cerr << paxshm_open_reason() << '\n';
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
    {
        paxshm::mutex output("output", s);
        std::scoped_lock hold(output);
        std::cout << "one rank at a time" << std::endl;
    }
    paxshm_mpi_close(MPI_COMM_WORLD, s);
    MPI_Finalize();
}
