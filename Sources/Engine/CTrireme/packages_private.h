// The C libraries that have to be installed beside the compiler. Included before their headers, so that a build without them says what to
// install.
#ifndef TRM_PACKAGES_PRIVATE_H
#define TRM_PACKAGES_PRIVATE_H

#if !__has_include(<liburing.h>)
#error "Trireme needs the headers of liburing. On Debian and Ubuntu run: apt-get install liburing-dev"
#endif

#endif
