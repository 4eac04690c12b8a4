// Package chaos runs real processes on loopback, kills, pauses and disconnects them, damages their
// files, and checks the replies that clients receive.
//
// It contains only tests, and sees a node as its clients do, over HTTP. Most tests run the program
// as a user would. Tests that cut connections between nodes run the test binary itself as the
// nodes, which then dial through proxies.
//
// The tests need the build tag long, and run many more operations with -tags=long,soak. With
// -duration=10m, faults and load continue until the whole run has taken that long. A failure prints
// its seed, which repeats the faults and the calls, but not their timing.
package chaos
