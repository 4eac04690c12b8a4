package main

// value is the default value.
const value = "12345678"

func small(int) []byte { return []byte(value) }

// keysPerCall is the number of keys in one call while a cluster is filled.
const keysPerCall = 100
