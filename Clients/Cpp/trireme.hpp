// Trireme for C++20: owning types, spans and exceptions around trireme.h, whose rules hold. The manual is docs/coding/cpp-and-rust.md.
// Each owning type has native(), for the calls that this header does not wrap.
#ifndef TRIREME_HPP
#define TRIREME_HPP

#include "trireme/replica.hpp"

#endif
