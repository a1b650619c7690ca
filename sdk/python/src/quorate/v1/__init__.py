"""Generated from proto/quorate/v1 by `run generate`."""
