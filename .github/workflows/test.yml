name: test
on: [push, pull_request]
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # The tests need network namespaces, loop devices and io_uring.
    container: { image: "swift:6.3-bookworm", options: --privileged --volume /dev:/dev }
    steps:
      - uses: actions/checkout@v4
      - run: .ci/run
