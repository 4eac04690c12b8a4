package respapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"runtime"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/redis/multidb"
	"github.com/quorate/quorate/internal/resp"
)

// serverCommands returns the commands about the server.
func serverCommands(config Config) map[string]*command {
	all := map[string]*command{
		"TIME": {handler: timeCommand},
		"INFO": {handler: info},
		"WAIT": {handler: wait},
		// Clients that monitor a server ask these. Every write is on disk, and slow calls are in the log.
		"LASTSAVE": {handler: func(c *conn, _ [][]byte) { c.reply(resp.IntValue(time.Now().Unix())) }},
		"ROLE": {handler: func(c *conn, _ [][]byte) {
			c.reply(resp.ArrayValue(resp.BulkValue("master"), resp.IntValue(0), resp.ArrayValue()))
		}},
		"SLOWLOG": {subcommands: map[string]*command{
			"GET":   {handler: func(c *conn, _ [][]byte) { c.reply(resp.ArrayValue()) }},
			"LEN":   {handler: func(c *conn, _ [][]byte) { c.reply(resp.IntValue(0)) }},
			"RESET": {handler: func(c *conn, _ [][]byte) { c.replyOK() }},
			"HELP":  {handler: help},
		}},
		"ACL":     aclCommands(),
		"CONFIG":  configCommands(config),
		"COMMAND": commandCommands(),
		"DEBUG":   {handler: debugCommand, arity: -2, hidden: !debugBuild},
	}
	return all
}

func timeCommand(c *conn, _ [][]byte) {
	now := time.Now()
	c.reply(resp.ArrayValue(
		resp.BulkValue(strconv.FormatInt(now.Unix(), 10)),
		resp.BulkValue(strconv.Itoa(now.Nanosecond()/int(time.Microsecond))),
	))
}

// wait answers WAIT <replicas> <milliseconds>. It need not wait: a write is acknowledged only when
// a majority has stored it.
func wait(c *conn, args [][]byte) {
	_, err := integer(args[1])
	timeout, timeoutErr := integer(args[2])
	switch {
	case err != nil:
		c.reply(ErrorReply(err))
	case timeoutErr != nil:
		c.reply(ErrorReply(errorf("timeout is not an integer or out of range")))
	case timeout < 0:
		c.reply(ErrorReply(errorf("timeout is negative")))
	default:
		c.reply(resp.IntValue(int64(c.server.config.otherCopies())))
	}
}

// debugCommand answers DEBUG, which only works in builds for tests.
func debugCommand(c *conn, args [][]byte) {
	if !c.debugged(args) {
		c.reply(ErrorReply(errorf("unknown subcommand or wrong number of arguments for '%s'. Try DEBUG HELP.", cstring(args[1], unknownBytesMax))))
	}
}

// section is a section of INFO. It is left out unless asked for if onRequest is true.
type section struct {
	name      string
	write     func(s *Server, text *bytes.Buffer)
	onRequest bool
}

// sections returns all sections in the order of Redis. They share one status, which takes 300 ms while a member
// is silent: redis-py sends INFO before it leaves a node.
func (s *Server) sections() []section {
	status := sync.OnceValues(s.status)
	return []section{
		{name: "server", write: (*Server).infoServer},
		{name: "clients", write: (*Server).infoClients},
		{name: "memory", write: (*Server).infoMemory},
		{name: "persistence", write: func(_ *Server, text *bytes.Buffer) { infoPersistence(text, status) }},
		{name: "stats", write: (*Server).infoStats},
		{name: "replication", write: (*Server).infoReplication},
		{name: "cpu", write: (*Server).infoCPU},
		{name: "commandstats", write: (*Server).infoCommandStats, onRequest: true},
		{name: "errorstats", write: (*Server).infoErrorStats},
		{name: "cluster", write: func(s *Server, text *bytes.Buffer) { field(text, "cluster_enabled", s.clusterEnabled()) }},
		{name: "keyspace", write: (*Server).infoKeyspace},
		{name: "quorate", write: func(_ *Server, text *bytes.Buffer) { infoQuorate(text, status) }},
	}
}

// info answers INFO [section…].
func info(c *conn, args [][]byte) {
	asked := func(section) bool { return false }
	if len(args) == 1 {
		asked = func(s section) bool { return !s.onRequest }
	}
	for _, arg := range args[1:] {
		before, name := asked, strings.ToLower(string(arg))
		asked = func(s section) bool {
			return before(s) || name == s.name || name == "all" || name == "everything" || name == "default" && !s.onRequest
		}
	}
	var text bytes.Buffer
	for _, s := range c.server.sections() {
		if !asked(s) {
			continue
		}
		if text.Len() > 0 {
			text.WriteString("\r\n")
		}
		title := strings.ToUpper(s.name[:1]) + s.name[1:]
		if s.name == "cpu" {
			title = "CPU"
		}
		fmt.Fprintf(&text, "# %s\r\n", title)
		s.write(c.server, &text)
	}
	c.reply(resp.VerbatimValue("txt", text.String()))
}

// clusterEnabled returns 1 if there is CLUSTER, and 0 otherwise.
func (s *Server) clusterEnabled() int {
	if s.config.Address != "" {
		return 1
	}
	return 0
}

func field(text *bytes.Buffer, name string, value any) { fmt.Fprintf(text, "%s:%v\r\n", name, value) }

func (s *Server) infoServer(text *bytes.Buffer) {
	up := time.Since(s.started)
	field(text, "redis_version", redisVersion)
	field(text, "redis_mode", "standalone")
	field(text, "quorate_version", s.config.Version)
	field(text, "service", s.config.Service.Name())
	field(text, "os", runtime.GOOS+" "+runtime.GOARCH)
	field(text, "arch_bits", strconv.IntSize)
	field(text, "go_version", runtime.Version())
	field(text, "process_id", os.Getpid())
	field(text, "run_id", s.runID)
	field(text, "tcp_port", s.port())
	field(text, "server_time_usec", time.Now().UnixMicro())
	field(text, "uptime_in_seconds", int64(up/time.Second))
	field(text, "uptime_in_days", int64(up/(24*time.Hour)))
}

func (s *Server) infoClients(text *bytes.Buffer) {
	field(text, "connected_clients", len(s.clients()))
	field(text, "maxclients", s.config.MaxClients)
	field(text, "blocked_clients", s.blocked.count())
	field(text, "tracking_clients", s.invalidator.caches.counts().clients)
}

// Metrics of the Go runtime.
const (
	heapMetric     = "/memory/classes/heap/objects:bytes"
	totalMetric    = "/memory/classes/total:bytes"
	releasedMetric = "/memory/classes/heap/released:bytes"
)

func (s *Server) infoMemory(text *bytes.Buffer) {
	samples := []metrics.Sample{{Name: heapMetric}, {Name: totalMetric}, {Name: releasedMetric}}
	metrics.Read(samples)
	used, rss := samples[0].Value.Uint64(), samples[1].Value.Uint64()-samples[2].Value.Uint64()
	field(text, "used_memory", used)
	field(text, "used_memory_human", megabytes(used))
	field(text, "used_memory_rss", rss)
	field(text, "used_memory_rss_human", megabytes(rss))
	peak := s.noteMemory(used)
	field(text, "used_memory_peak", peak)
	field(text, "used_memory_peak_human", megabytes(peak))
	field(text, "used_memory_peak_perc", fmt.Sprintf("%.2f%%", 100*float64(used)/float64(peak)))
	if count := s.config.Table.Scripts; count != nil {
		field(text, "number_of_cached_scripts", count())
	}
	field(text, "maxmemory", 0)
	field(text, "maxmemory_human", "0B")
	field(text, "maxmemory_policy", "noeviction")
	field(text, "mem_allocator", "go")
}

// noteMemory returns the highest used_memory that INFO has seen, with this one.
func (s *Server) noteMemory(used uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.peakMemory = max(s.peakMemory, used)
	return s.peakMemory
}

func megabytes(n uint64) string { return fmt.Sprintf("%.2fM", float64(n)/(1<<20)) }

// infoPersistence reports that each write is on disk before it is acknowledged. What Redis says of its last
// RDB file is said of the regular backups, if the status has them.
func infoPersistence(text *bytes.Buffer, encoded func() ([]byte, error)) {
	field(text, "loading", 0)
	field(text, "rdb_bgsave_in_progress", 0)
	var status struct {
		Backups *struct {
			Last, Archived time.Time
			Member, Error  string
			Refused        bool
		}
	}
	if raw, err := encoded(); err == nil && json.Unmarshal(raw, &status) == nil && status.Backups != nil {
		result := "ok"
		if status.Backups.Error != "" {
			result = "err"
		}
		field(text, "rdb_last_save_time", max(status.Backups.Last.Unix(), 0))
		field(text, "rdb_last_bgsave_status", result)
		field(text, "backup_member", strings.Join(strings.Fields(status.Backups.Member), " "))
		field(text, "backup_log_archived_time", max(status.Backups.Archived.Unix(), 0))
		refused := 0
		if status.Backups.Refused {
			refused = 1
		}
		field(text, "backup_refused", refused)
	}
	field(text, "aof_enabled", 1)
	field(text, "aof_last_write_status", "ok")
}

func (s *Server) infoStats(text *bytes.Buffer) {
	field(text, "total_connections_received", s.stats.connections.Load())
	field(text, "total_commands_processed", s.stats.commands.Load())
	field(text, "rejected_connections", s.stats.rejected.Load())
	field(text, "total_error_replies", s.stats.errors.Load())
	field(text, "pubsub_channels", len(s.pubsub.names(toChannel)))
	field(text, "pubsub_patterns", len(s.pubsub.names(toPattern)))
	tracked := s.invalidator.caches.counts()
	field(text, "tracking_total_keys", tracked.keys)
	field(text, "tracking_total_items", tracked.items)
	field(text, "tracking_total_prefixes", tracked.prefixes)
}

// infoReplication reports what is true for a client: it may write here, and need not look for
// another node.
func (s *Server) infoReplication(text *bytes.Buffer) {
	field(text, "role", "master")
	field(text, "connected_slaves", 0)
	field(text, "master_repl_offset", 0) // it counts bytes for replicas of Redis
}

func (s *Server) infoCPU(text *bytes.Buffer) {
	user, system := cpuTimes()
	field(text, "used_cpu_sys", fmt.Sprintf("%.6f", system.Seconds()))
	field(text, "used_cpu_user", fmt.Sprintf("%.6f", user.Seconds()))
	field(text, "cpus", runtime.GOMAXPROCS(0))
	field(text, "goroutines", runtime.NumGoroutine())
}

func (s *Server) infoKeyspace(text *bytes.Buffer) {
	if s.config.Table.Keys == nil {
		return
	}
	ctx, cancel := context.WithTimeout(s.base, s.config.Timeout)
	defer cancel()
	for database := range s.databases {
		keys, expiring, err := s.config.Table.Keys(ctx, multidb.OnDatabase(s.config.Executor, database))
		switch {
		case err != nil:
			field(text, "error", oneLine(err.Error()))
			return
		case keys > 0:
			field(text, "db"+strconv.Itoa(database), fmt.Sprintf("keys=%d,expires=%d,avg_ttl=0", keys, expiring))
		}
	}
}

// infoQuorate writes the status of the node, one line for each scalar and the length of each list.
func infoQuorate(text *bytes.Buffer, encoded func() ([]byte, error)) {
	raw, err := encoded()
	if err != nil {
		return
	}
	var status map[string]json.RawMessage
	if err := json.Unmarshal(raw, &status); err != nil {
		return // it is not an object; QUORATE STATUS shows it
	}
	names := make([]string, 0, len(status))
	for name := range status {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		var word string
		switch value := status[name]; {
		case json.Unmarshal(value, &word) == nil:
			field(text, name, oneLine(word))
		case value[0] == '[':
			var list []json.RawMessage
			_ = json.Unmarshal(value, &list) // it cannot fail: Marshal made it
			field(text, name, len(list))
		case value[0] != '{':
			field(text, name, string(value))
		}
	}
}

// oneLine removes line breaks, which would make a value look like further fields.
func oneLine(text string) string { return strings.NewReplacer("\r", " ", "\n", " ").Replace(text) }
