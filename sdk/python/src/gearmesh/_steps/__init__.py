"""Durable steps. docs/using/steps.md has their rules."""
