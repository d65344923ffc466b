"""The functions that the workers of main.py call."""


def double(value):
    return value * 2


def fail():
    raise ValueError("planned")
