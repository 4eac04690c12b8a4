package sim_test

import "github.com/quorate/quorate"

var (
	accounts = quorate.NewCounters[int]("account")
	// receipts holds what the functions reported, by the number of the transfer.
	receipts = quorate.NewTable[int, string]("receipt")
)

// balances returns the sum of all accounts.
func balances(from quorate.Reader) (sum int64) {
	for _, balance := range accounts.Range(from) {
		sum += balance
	}
	return sum
}
