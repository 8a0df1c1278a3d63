// src/columns/json_build.cc: compiles Boost.JSON, for all libraries that use it.
#include <boost/json/src.hpp>
