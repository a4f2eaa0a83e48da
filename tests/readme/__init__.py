"""Follows the README as a new user would."""
