cmake_minimum_required(VERSION 3.16)
project(book CXX)

find_package(Trireme 0.6 REQUIRED)
add_executable(book main.cpp)
target_link_libraries(book PRIVATE Trireme::Trireme)
add_executable(book-test test.cpp)
target_link_libraries(book-test PRIVATE Trireme::Testing)
