# For find_package(Trireme). Trireme::Trireme gives trireme.hpp and C++20, and Trireme::C gives trireme.h alone.
# A test links Trireme::Testing in the place of either.
get_filename_component(_trireme_here "${CMAKE_CURRENT_LIST_DIR}" REALPATH)
get_filename_component(_trireme_prefix "${_trireme_here}/../../.." ABSOLUTE)
if(NOT TARGET Trireme::C)
  add_library(Trireme::C SHARED IMPORTED)
  set_target_properties(Trireme::C PROPERTIES
    IMPORTED_LOCATION "${_trireme_prefix}/lib/libtrireme.so.1"
    IMPORTED_SONAME libtrireme.so.1
    INTERFACE_INCLUDE_DIRECTORIES "${_trireme_prefix}/include")
  add_library(Trireme::Trireme INTERFACE IMPORTED)
  set_target_properties(Trireme::Trireme PROPERTIES INTERFACE_LINK_LIBRARIES Trireme::C INTERFACE_COMPILE_FEATURES cxx_std_20)
  add_library(Trireme::Testing SHARED IMPORTED)
  set_target_properties(Trireme::Testing PROPERTIES
    IMPORTED_LOCATION "${_trireme_prefix}/lib/libtrireme-testing.so.1"
    IMPORTED_SONAME libtrireme-testing.so.1
    INTERFACE_INCLUDE_DIRECTORIES "${_trireme_prefix}/include"
    INTERFACE_COMPILE_FEATURES cxx_std_20)
endif()
unset(_trireme_here)
unset(_trireme_prefix)
