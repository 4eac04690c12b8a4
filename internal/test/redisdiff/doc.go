// Package redisdiff sends the same commands to redis-server and to Quorate, and compares the
// replies byte for byte.
//
// A seed draws sequences of commands on few keys and values, so that commands affect each other.
// They have all combinations of options, some invalid, and include pipelines, transactions during
// which another connection writes, iterations with SCAN, and pauses until keys have expired. All
// keys are compared every few commands. A sequence begins with empty servers and new connections,
// half of them with RESP3. If it shows a difference, it is shortened and printed with the command
// that repeats it:
//
//	go test -tags=long ./internal/test/redisdiff                     2,000 commands
//	go test -tags=long,soak ./internal/test/redisdiff                100,000 commands
//	go test -tags=long ./internal/test/redisdiff -seed=7 -seeds=1    one sequence again
//
// Replies may differ where a named rule allows it. Some rules are for replies without a defined
// order or with the time of day. The others are intended differences, which docs/reference/redis.md
// describes. An intended difference that a long run does not show is an error, unless it is rare.
//
// Expiry times are far away, long past, or waited for, so that the clocks of the servers need not
// agree. No command writes a stream or another value that only Redis has. The tests compare with Redis
// 7.0, and are skipped without it.
package redisdiff
