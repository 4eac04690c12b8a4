// Package bench contains the programs that measure Quorate. It is a separate module, so that users
// of the library do not depend on the systems it is compared with.
//
//	peers                compares Quorate with etcd, dragonboat and Redis
//	strain               finds the limits of Quorate: memory, restarts, large state, wake-ups, leases, slow links and syncs
//	floor                one caller's writes and reads, beside a program that only sends and syncs
//	commands             three commands of a user's service: their serial time, and their rates beside dragonboat
//	reads                lists, counts and watches of a user's service, beside etcd
//	postgres             transactions, scans, indexes and totals of a user's service, beside PostgreSQL
//	webapp               a web application with Quorate inside, beside the same application on PostgreSQL
//	lists                the command rows list, beside the \copy of psql
//	chores               work on a whole table, beside PostgreSQL: new indexes and totals, backfills, triggers and rows restore
//	backlogs             schedules and the outbox, beside a trigger and PostgreSQL
//	counter              the same small service on four systems, for docs/when.md and the scenario footprint; its first build
//	internal/program     command line, data directory and exit of the programs
//	internal/cluster     starts and stops the nodes of each system
//	internal/delay       delays the bytes between nodes, and their syncs
//	internal/member      runs a node inside a copy of the benchmark program
//	internal/bare        the program of floor that only sends and syncs
//	internal/shop        the service of commands on both systems, with a load that verifies the state
//	internal/registry    the service of reads on both systems, with their clients
//	internal/orders      the service of postgres, lists and chores on both systems, with their clients
//	internal/webshop     the application of webapp on both systems
//	internal/backlog     the service of backlogs
//	internal/fill        stores many keys fast
//	internal/loop        closed-loop load generator
//	internal/redisbench  runs redis-benchmark and parses its output
//	internal/usage       CPU, memory and disk usage of processes, from /proc
//	internal/host        describes the machine
//	internal/report      formats figures as Markdown and writes the report
//
// From the root of the repository:
//
//	go -C bench run ./peers -quick
package bench
