"""The model of a group whose processes lose their disks. Start with protocol.py."""
