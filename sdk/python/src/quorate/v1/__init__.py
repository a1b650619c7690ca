"""Generated from proto/quorate/v1 by sdk/python/run."""
