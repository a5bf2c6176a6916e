version: v2
modules:
  - path: proto
    excludes:
      - proto/gen
lint:
  use:
    - STANDARD
  except:
    - RPC_REQUEST_STANDARD_NAME
    - RPC_RESPONSE_STANDARD_NAME
    - RPC_REQUEST_RESPONSE_UNIQUE
  # Not ours: taken over as they are.
  ignore:
    - proto/google
    - proto/grpc
# Compared with the protos of the last release, in test/fixtures/releases.
breaking:
  use:
    - FILE
  except:
    # With java_multiple_files the outer class holds no message and no service.
    - FILE_SAME_JAVA_OUTER_CLASSNAME
