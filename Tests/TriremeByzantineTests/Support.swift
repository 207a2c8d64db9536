// Every file here may wait for replicas, or take ports.
@_exported import TestSupport
