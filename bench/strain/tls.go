package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/pki"
)

// strainTLS compares a cluster with a secret, and a user with rules, to an open one.
func strainTLS(ctx context.Context, l *runner) error {
	secret, password := filepath.Join(l.dir, "secret"), filepath.Join(l.dir, "password")
	if err := os.WriteFile(secret, []byte(pki.NewSecret()), 0o600); err != nil {
		return err
	}
	var leaders [2]*cluster.Node
	// Only the question who leads is plain.
	for i, flags := range [][]string{{"--secret-file", secret, "--tls-also-plain"}, nil} {
		c, err := l.quorate(ctx, flags...)
		if err != nil {
			return err
		}
		if leaders[i], err = c.Leader(ctx); err != nil {
			return err
		}
	}
	generated, err := procs.Command(ctx, l.binary, "users", "set", "bench", "on ~bench:* +@read +@write", "--generate-password",
		"--secret-file", secret, "--addr", leaders[0].RESP).Output()
	if err != nil {
		return fmt.Errorf("create a user: %w", err)
	}
	if err := os.WriteFile(password, generated, 0o600); err != nil {
		return err
	}
	logins := [2][]string{{"--secret-file", secret, "--username", "bench", "--password-file", password}, nil}
	for _, row := range []struct {
		name, proto string
		clients     int
		flags       []string
	}{
		{"SET, 1 caller", "resp", 1, nil},
		{"SET, 256 callers", "resp", 256, nil},
		{"SET, 64 pipelines of 64", "resp", 64, []string{"--pipeline", "64"}},
		{"GET, 256 callers", "resp", 256, []string{"--mix", "get"}},
		{"HTTP put, 256 callers", "http", 256, nil},
		{"SET of 1 KiB, 256 callers", "resp", 256, []string{"--value-size", "1024"}},
	} {
		var rates [2][]float64
		err := l.alternate(ctx, func(i int) error {
			result, err := l.bench(ctx, load{
				proto: row.proto, addr: map[string]string{"resp": leaders[i].RESP, "http": leaders[i].HTTP}[row.proto],
				clients: row.clients, keys: l.keysFew, warmup: l.warmup, duration: l.duration, flags: slices.Concat(row.flags, logins[i]),
			})
			rates[i] = append(rates[i], result.Rate)
			return err
		})
		if err != nil {
			return err
		}
		l.out.show(row.name+": open", "/s", rates[1]...)
		l.out.show(row.name+": private : open", "×", ratios(rates[0], rates[1])...)
	}
	return nil
}
