// Package sameness tests that an operation means the same wherever and however it runs.
//
// A seed draws a service: its tables, their indexes, its operations, and the steps that each operation takes. It then draws
// calls. Each call runs several times on the same rows:
//
//   - in six places: on quoratetest.Local, a leader and a follower, and through the Go client, HTTP and the Redis protocol;
//   - in several ways: alone, in TXN, in a savepoint, in DoIn, inside another command, and in a function of Update or View.
//     A query also runs through the node from inside a transaction.
//
// The outcome of a run is the arguments that the operation received, what it read, its result or error, and the rows
// afterwards. All places share most of their code, so a fault could agree with itself. Each outcome is therefore compared
// with the outcome of a model, which keeps rows in maps and uses no code of the product.
//
// An outcome may differ from the model only as the list of differences says. Each entry states where it applies and what
// happens instead, so the test also fails if a difference changes or is fixed, or if the default seeds never show it.
//
//	go test ./internal/test/sameness                                 every way on Local, and one in each other place
//	go test -tags=long ./internal/test/sameness                      more seeds, and every way in every place
//	go test -tags=long ./internal/test/sameness -seed=7 -seeds=1     one service again
//
// Calls run one at a time, on virtual time and without faults. The simulator tests concurrency, faults and migrations.
package sameness
