// SPDX-License-Identifier: Apache-2.0
//
// A shared library or plugin for parts.cpp.
#include "part.hpp"

extern "C" __attribute__((visibility("default"))) const part *get_part()
{
	return &this_part;
}
