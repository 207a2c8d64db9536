# Installing on hosts that have no Swift toolchain. Included by the top Makefile.
#   make install [PREFIX=/usr/local] [DESTDIR=DIR]   builds and installs the binaries, the C library, the unit, and the host's settings to choose from
#   make static                                      builds the binaries and the library only; then `sudo make install` needs no toolchain
#   make install-library [PREFIX=…] [BUILD=debug]    installs only the C library, from the build in .build that the tests use too
#   make uninstall [PREFIX=…] [DESTDIR=…]            removes what was installed
#   make packages [PACKAGES=DIR] [REVISION=N]        builds Debian packages, a tarball and a Python wheel, by default in .build/packages
#   make install-test                                installs those on empty Debian hosts, uses, upgrades and removes them (root, mmdebstrap)

PREFIX ?= /usr/local
# A build of its own: other flags would build everything in .build anew.
STATIC_BUILD := .build/install
STATIC_BINARY := $(STATIC_BUILD)/trireme
STATIC_OPTIONS := -c release --static-swift-stdlib --scratch-path $(STATIC_BUILD) -Xlinker -L$(CURDIR)/$(STATIC_BUILD)/lib
INSTALL := PREFIX='$(PREFIX)' DESTDIR='$(DESTDIR)' Tuning/install.sh
BUILD ?= release
PACKAGES ?= .build/packages

.PHONY: install library install-library static packages uninstall install-check install-test
install: install-check $(STATIC_BINARY)
	@$(INSTALL) install $(STATIC_BINARY)

library: setup
	Tools/swift build -c $(BUILD) --product TriremeInterface
	Tools/swift build -c $(BUILD) --product TriremeTestingInterface
	Tools/link-library .build/$(BUILD) .build/$(BUILD)/libtrireme.so

install-library: install-check library
	@$(INSTALL) library .build/$(BUILD)/libtrireme.so

static: $(STATIC_BINARY)

packages: $(STATIC_BINARY)
	@./run install packages
	@REVISION='$(REVISION)' Packaging/build $(STATIC_BUILD) '$(PACKAGES)'

uninstall:
	@$(INSTALL) uninstall

install-check:
	@$(INSTALL) check

install-test: $(STATIC_BINARY)
	Tests/Install/run

# Foundation needs a newer libstdc++ than RHEL 9 has. The linker takes it, liburing and liblz4
# from the first folder that has them, and this one has no shared ones. LZ4 is linked by the name of its
# shared library, so its archive takes that name. Function names stay in the
# binary: crash reports and profilers show them. trireme is written last, so it is up to date only if trireme-simulator and the library are too.
$(STATIC_BINARY): Package.swift $(shell find Sources Tools -type f)
	@./run install bench
	@mkdir -p $(STATIC_BUILD)/lib
	@for library in uring lz4 stdc++; do \
		file=$$(clang -print-file-name=lib$$library.a); \
		if [ -e "$$file" ]; then ln -sf "$$file" $(STATIC_BUILD)/lib/$$([ $$library != lz4 ] || echo liblz4.so.1); \
		else echo "install: there is no lib$$library.a here, so hosts will need the shared lib$$library"; fi; \
	done
	Tools/swift build $(STATIC_OPTIONS) --product trireme
	Tools/swift build $(STATIC_OPTIONS) --product trireme-simulator
	Tools/swift build $(STATIC_OPTIONS) --product TriremeInterface
	Tools/swift build $(STATIC_OPTIONS) --product TriremeTestingInterface
	Tools/link-library $(STATIC_BUILD)/release $(STATIC_BUILD)/libtrireme.so
	strip --strip-debug -o $@-simulator $(STATIC_BUILD)/release/trireme-simulator
	strip --strip-debug -o $@ $(STATIC_BUILD)/release/trireme
