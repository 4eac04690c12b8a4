package main

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/migrate/v010"
)

func setRawKey(tx *quorate.Tx, key string) { v010.SetUntil(tx, []byte(key), []byte("raw"), distant) }
