"""The manual's planned procedures, beside mounts none of whose operations may fail."""
