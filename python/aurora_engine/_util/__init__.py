"""Argument checks, progress bars and retry delays. Nothing here depends on tables or clusters."""
