package service

import "github.com/quorate/quorate"

var (
	// Accounts holds the balances, whose sum is always 0.
	Accounts = quorate.NewCounters[int]("account")
	// Receipts holds what the functions reported, by the number of the transfer.
	Receipts = quorate.NewTable[int, string]("receipt")
)

// Balances returns the sum of all accounts.
func Balances(from quorate.Reader) (sum int64) {
	for _, balance := range Accounts.Range(from) {
		sum += balance
	}
	return sum
}
