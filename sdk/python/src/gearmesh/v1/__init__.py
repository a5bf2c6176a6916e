"""Messages of the protocol. The other files of this folder are written by tools/generate.py."""
