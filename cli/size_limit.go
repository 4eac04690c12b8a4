package cli

import (
	"errors"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/text/notation"
)

// sizeLimit is node.Config.ArgsBytesMax as a flag.
type sizeLimit int

func sizeLimitVar(flags *pflag.FlagSet, limit *int) {
	flags.Var((*sizeLimit)(limit), "size-limit", "limit on the size of arguments and rows, from 1MiB to 8MiB, if above that of the service")
}

// String implements pflag.Value.
func (l *sizeLimit) String() string { return strconv.Itoa(int(*l)) }

// Set implements pflag.Value.
func (l *sizeLimit) Set(text string) error {
	n, err := notation.Size(text)
	if err != nil {
		return err
	}
	if n != 0 && n < quorate.ArgsBytesMax || n > quorate.SizeLimitMax {
		return errors.New("must be from 1MiB to 8MiB")
	}
	*l = sizeLimit(n)
	return nil
}

// Type implements pflag.Value.
func (l *sizeLimit) Type() string { return "size" }
