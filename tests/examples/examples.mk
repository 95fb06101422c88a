# SPDX-License-Identifier: Apache-2.0
#
# Tests of the C++ header, the Fortran module and docs/examples. `make check` runs those that need no Slurm.

LANGUAGE_TESTS := tests/cxx/cxx_test.sh tests/fortran/fortran_test.sh tests/examples/key_test.sh tests/examples/readme_test.sh

.PHONY: languages examples
languages: all python ## part: the C++ header, the Fortran module and the README's samples
	@TEST_JOBS=2 TEST_TIMEOUT=300 $(RUN) $(LANGUAGE_TESTS)

examples: all python ## long: docs/examples, and MPI from Fortran and C++, on Slurm nodes; needs root
	@TEST_TIMEOUT=900 $(RUN) tests/examples/examples_test.sh tests/examples/mpi_test.sh
