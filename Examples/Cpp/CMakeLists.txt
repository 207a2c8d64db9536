cmake_minimum_required(VERSION 3.16)
project(counter CXX)

find_package(Trireme 0.2 REQUIRED)
add_executable(counter counter.cpp)
target_link_libraries(counter PRIVATE Trireme::Trireme)
add_executable(gateway gateway.cpp)
target_link_libraries(gateway PRIVATE Trireme::Trireme)
