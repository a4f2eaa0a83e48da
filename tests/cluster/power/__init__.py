"""Real power cuts under overwrites and creations."""
