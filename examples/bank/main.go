// Command bank keeps accounts and transfers money between them. A transfer happens completely or
// not at all, and never overdraws an account.
package main

import (
	"math"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
)

// Account is a row of the accounts table. Amounts are in cents.
type Account struct {
	Balance   int64
	Transfers uint64 // number of transfers, in both directions
}

var accounts = quorate.NewTable[string, Account]("accounts")

// Error codes of the bank.
const (
	NoAccount quorate.Code = "no_account"
	Overdraft quorate.Code = "overdraft"
)

// Open opens an account and returns its balance.
type Open struct {
	Account string `doc:"name of the account"`
	Balance int64  `doc:"first deposit, in cents" default:"0"`
}

// Validate implements quorate.Validator.
func (o Open) Validate() error {
	if o.Balance < 0 {
		return quorate.Errorf(quorate.CodeInvalid, "balance is %d cents, and must not be negative", o.Balance)
	}
	return nil
}

// Apply implements quorate.Command.
func (o Open) Apply(tx *quorate.Tx) (int64, error) {
	if _, found := accounts.Get(tx, o.Account); found {
		return 0, quorate.Errorf(quorate.CodeConflict, "account %q already exists", o.Account)
	}
	accounts.Put(tx, o.Account, Account{Balance: o.Balance})
	return o.Balance, nil
}

// Transfer moves money from one account to another.
type Transfer struct {
	From   string `doc:"account that pays"`
	To     string `doc:"account that is paid"`
	Amount int64  `doc:"amount in cents"`
}

// Balances is the result of Transfer: the new balances of both accounts.
type Balances struct{ From, To int64 }

// Validate implements quorate.Validator.
func (t Transfer) Validate() error {
	if t.From == t.To {
		return quorate.Errorf(quorate.CodeInvalid, "cannot transfer from %q to itself", t.From)
	}
	if t.Amount <= 0 {
		return quorate.Errorf(quorate.CodeInvalid, "amount is %d cents, and must be positive", t.Amount)
	}
	return nil
}

// Apply implements quorate.Command. If the second change fails, the first change is rolled back.
func (t Transfer) Apply(tx *quorate.Tx) (Balances, error) {
	from, err := change(tx, t.From, -t.Amount)
	if err != nil {
		return Balances{}, err
	}
	to, err := change(tx, t.To, t.Amount)
	return Balances{From: from, To: to}, err
}

// change adds an amount to the balance of an account and returns the new balance.
func change(tx *quorate.Tx, name string, amount int64) (int64, error) {
	account, found := accounts.Get(tx, name)
	switch {
	case !found:
		return 0, quorate.Errorf(NoAccount, "account %q does not exist", name)
	case account.Balance+amount < 0 && amount < 0:
		return 0, quorate.Errorf(Overdraft, "account %q has %d cents", name, account.Balance)
	case amount > 0 && account.Balance > math.MaxInt64-amount:
		return 0, quorate.Errorf(quorate.CodeOverflow, "the balance of account %q does not fit into 64 bits", name)
	}
	account.Balance += amount
	account.Transfers++
	accounts.Put(tx, name, account)
	return account.Balance, nil
}

// Balance returns the balance of an account.
type Balance struct{ Account string }

// Read implements quorate.Query.
func (b Balance) Read(view *quorate.View) (int64, error) {
	account, found := accounts.Get(view, b.Account)
	if !found {
		return 0, quorate.Errorf(NoAccount, "account %q does not exist", b.Account)
	}
	return account.Balance, nil
}

// Total returns the sum of all balances.
type Total struct{}

// Read implements quorate.Query.
func (Total) Read(view *quorate.View) (int64, error) {
	var sum int64
	for _, account := range accounts.Range(view) {
		if sum > math.MaxInt64-account.Balance {
			return 0, quorate.Errorf(quorate.CodeOverflow, "the total does not fit into 64 bits")
		}
		sum += account.Balance
	}
	return sum, nil
}

var service = quorate.Define("bank", accounts,
	quorate.Write[Open]("OPEN", "Open an account and return its balance."),
	quorate.Write[Transfer]("TRANSFER", "Move money from one account to another."),
	quorate.Read[Balance]("BALANCE", "Return the balance of an account."),
	quorate.Read[Total]("TOTAL", "Return the sum of all balances."),
)

func main() { cli.Main(service) }
