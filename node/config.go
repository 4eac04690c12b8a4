package node

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"time"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/base/logqueue"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/cluster/peers"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/pki"
)

// Config configures a node. Dir and Peer are required. The defaults of all other fields are right
// for most services.
type Config struct {
	// Dir is the data directory. It belongs to one node permanently.
	Dir string
	// Name is the node's human-readable name, such as its host name. It is unique in the cluster. If
	// it is empty, Advertise is used wherever a name is shown or expected.
	Name string
	// Peer is the address (host and port) on which the node listens for other nodes. Without a
	// host it listens on all interfaces. With port 0 the system chooses a port, and later starts use the same
	// port if it is free; see Node.Self.
	Peer string
	// Advertise is the address at which the other nodes reach this node. It may change between starts. The
	// default is Peer, with the name of the host if Peer has none. If Peer has port 0, port 0 stands for the
	// chosen port here too.
	Advertise string
	// Listen opens Peer. It is called at each start, and the node closes the listener when it stops. The node adds
	// PeerTLS itself. The default is TCP. See SharePort.
	Listen func(addr string) (net.Listener, error)
	// Dial connects to the advertised address of another node. If nothing listens there, its error should wrap
	// syscall.ECONNREFUSED, or a dead leader is replaced only after ElectionTimeout. The default is TCP, and remembers the
	// addresses of host names while the name servers fail. A function of your own gets the name, and 2 s for lookup and connection.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// PeerTLS encrypts and authenticates the connections between nodes. Without it, every process that
	// reaches Peer can read and destroy all data.
	PeerTLS pki.Peers
	// AlsoPlain lets a node with PeerTLS work with nodes without TLS. It provides no security, and is meant for
	// switching a cluster to TLS: restart each node with AlsoPlain, and then restart each node without it.
	AlsoPlain bool
	// HTTP and RESP are the addresses at which clients reach the API servers of this node. Other
	// nodes pass these addresses on to their clients. Empty if there is no such server.
	HTTP, RESP string
	// Addrs holds the addresses of your own servers on this node, under names of your choice. The node only
	// publishes them: every node reports them in Member.Addrs. The limit is 16 addresses and 512 bytes, encoded as
	// a JSON object.
	Addrs map[string]string
	// Join lists the peer addresses of the voters, with or without the node's own. If one of them is in a
	// cluster, a new node joins it, as a learner that may become a voter when it has caught up. If none is, the node waits
	// for Node.Init. A node that is in a cluster stays in it, and uses the list to find members that have moved. One voter
	// with observers lists its own address.
	//
	// Votes go first to the nodes that their own Join lists, in that order, and then to the other members, the oldest first.
	// Those only stand in: a listed node takes its vote back once it has caught up.
	Join []string
	// NeverVote makes this node an observer: a member that has all data and serves every call, but is never promoted, never
	// leads and never founds a cluster. It needs Join, and ignores Restore and LeaderPriority. Up to 32 observers may come and
	// go without an operator. One that was forgotten while it ran stops with ErrRestart. A voter that restarts with
	// NeverVote keeps its vote until three other voters remain and all of them can serve.
	NeverVote bool
	// ReplaceAfter is how long a voter must be unreachable before a standby replaces it, and a standby or an observer
	// before it is forgotten. The setting of the leader applies. The default is 10 minutes; a negative value means never.
	ReplaceAfter time.Duration
	// Alone makes this node a cluster by itself. With an empty data directory it starts without Node.Init, also
	// after the loss of its disk. So it admits no other member, not even an observer, and a node that has other members stops
	// with ErrPermanent. To grow the cluster, restart the node with Join instead. A new node needs either Join or Alone.
	//
	// Unless Peer is on loopback, a new node first listens for three election timeouts, and at most 3 s. If a member of a cluster
	// dials its address in that time, the node stops with ErrPermanent, and never runs alone on that data directory.
	Alone bool
	// Restore opens the backup with which a new cluster begins. With Join, the first node of that list calls it for Node.Init,
	// and all first nodes need it. With Alone, it is called when the node starts with an empty data directory. If it fails, no
	// cluster begins. It is not called while the cluster exists, so it can stay in the configuration. May be nil.
	Restore func() (io.ReadCloser, error)
	// RestoreFrom names the backup of Restore, in up to 1 KiB. Node.Init refuses first nodes that name different ones.
	RestoreFrom string
	// Frozen makes a node with Alone a copy that does nothing by itself, to look at a backup. Its clock stands at the time of that
	// backup, so nothing expires. It runs no triggers, backfills or functions of quorate.OnRestore, and RunOnLeader never calls its
	// function. Package server starts neither tasks nor backups. Calls work as on any node, also commands.
	Frozen bool
	// AloneAfter is for trials on one machine. If it is positive, a new node with neither Join nor
	// Alone listens for this long. If a member of a cluster dials its address in that time, the node stops
	// with an error that names the cluster. Otherwise it runs as with Alone until it stops. If it is negative, a new node with
	// Alone starts without listening, on any address.
	AloneAfter time.Duration
	// RecoverCommand is the command line that recovers the cluster; see Node.Recover. The node suggests
	// it when a majority of the voters does not respond. The command line of a service sets it.
	RecoverCommand string
	// InitCommand is the command line that founds the cluster; see Node.Init. A node without a cluster shows it. The
	// command line of a service sets it. Default: "quorate init".
	InitCommand string
	// Log receives one line for each change of state. Default: slog.Default(). For silence, pass a logger with
	// slog.DiscardHandler; the cause of a panic in an operation then appears nowhere.
	// A slow handler does not block the node: up to 4,096 lines wait for it, and further lines are dropped and counted.
	// Close, and a Start that fails, wait up to 5 s for the handler.
	Log *slog.Logger
	// ElectionTimeout is how long a follower waits for its leader before it asks for votes.
	// Default 1 s.
	ElectionTimeout time.Duration
	// LeaderPriority makes this node a preferred leader, for example because it is close to the clients. A leader
	// hands over to a voter with a higher priority once that voter has been healthy for ten election timeouts.
	// Health comes first: a node that is slow does not lead, whatever its priority. It may be negative. Default 0.
	LeaderPriority int
	// SnapshotEntries is the number of log entries after which a snapshot is taken and the log is
	// truncated. An entry holds the writes of up to 2 MiB of calls.
	// Default 8,192.
	SnapshotEntries uint64
	// TrailingEntries is the number of entries before the snapshot that stay in the log, so that a
	// follower that is slightly behind needs no snapshot. Default 4,096.
	TrailingEntries uint64
	// LogRetention is the minimum time for which entries stay in the log, so that Table.Watch can
	// resume and scheduled backups can archive them. Default 10 minutes, or none if TrailingEntries is set.
	LogRetention time.Duration
	// LogBytesMax limits the total size of the entries kept for LogRetention. They are also limited to a tenth
	// of the disk space available to them. A restart reads about 500 MB of the log per second. Default 1 GiB.
	LogBytesMax int64
	// Backups describes the scheduled backups of this node; see Status.Backups. It is called for each status
	// request, possibly concurrently, and must not block. Default: this node makes none.
	Backups func() BackupStatus
	// Certificates returns when each certificate of this node expires, by its use: "api" or "peer". The status warns a
	// week before. The functions are called like Backups. Package server adds the certificates that it has from files.
	Certificates map[string]func() time.Time
	// CertificateChains is like Certificates, but returns each certificate with its issuers, as pki.Files.Chain does. The status
	// warns of each of them, by its lifetime. The node adds the chain of PeerTLS, and package server the chain of its API.
	CertificateChains map[string]func() []*x509.Certificate
	// CallTimeout is the time limit for a command. A call that exceeds it is abandoned: it has no effect, and its error has
	// quorate.CodeTooSlow. All other commands wait while it runs. A query has that time between two reads, and may keep reading
	// until its caller's deadline, for up to a minute. Default 1 s.
	CallTimeout time.Duration
	// VerifyInterval is the pause between two verifications of the files of this node and, while it leads, between two
	// comparisons of the contents of all members. Default 2 minutes; a negative value leaves both to Node.Verify.
	VerifyInterval time.Duration
	// VerifyBytesPerSecond limits how fast each of the two reads. Each also takes at most about 2 % of one core.
	// Default 2 MiB.
	VerifyBytesPerSecond int64
	// NoRepair keeps this node from replacing its damaged data by that of the other members. A node that cannot use its
	// state then stops, unless the others need its vote.
	NoRepair bool
	// MemoryBytes is the budget from which the node and its API servers size their caches, memtables and limits on calls.
	// It is at least 32 MiB. The garbage collector needs room beyond it. The default and the maximum are the memory limit of
	// the process (GOMEMLIMIT) when the node starts. Without either, caches and memtables take up to about 220 MiB.
	MemoryBytes int64
	// ArgsBytesMax raises the size limit for arguments and rows, like a quorate.SizeLimit in the Define of the service. Set it
	// on all members. A raised limit needs a memory budget of 32 times its size. Default: the limit of the service.
	ArgsBytesMax int

	// platform is the disk and the clocks of the node.
	platform platform.Platform
	// addrs is Addrs, once the configuration has its defaults.
	addrs peerinfo.Addrs
	// logQueue is the queue of Log, unless the caller has one.
	logQueue *logqueue.Queue
}

func init() {
	platform.Of = func(config any) *platform.Platform {
		if n, ok := config.(*Node); ok {
			return &n.config.platform
		}
		return &config.(*Config).platform
	}
}

// withDefaults returns the configuration with its defaults, or an error if it is invalid.
func (c Config) withDefaults() (Config, error) {
	c = c.withQueuedLog()
	if c.ElectionTimeout == 0 {
		c.ElectionTimeout = time.Second
	}
	if c.SnapshotEntries == 0 {
		c.SnapshotEntries = 8192
	}
	if c.TrailingEntries == 0 {
		c.TrailingEntries, c.LogRetention = 4096, cmp.Or(c.LogRetention, 10*time.Minute)
	}
	if c.LogBytesMax == 0 {
		c.LogBytesMax = 1 << 30
	}
	if c.CallTimeout == 0 {
		c.CallTimeout = statemachine.TimeoutDefault
	}
	if c.VerifyInterval == 0 {
		c.VerifyInterval = 2 * time.Minute
	}
	if c.VerifyBytesPerSecond == 0 {
		c.VerifyBytesPerSecond = 2 << 20
	}
	if c.ReplaceAfter == 0 {
		c.ReplaceAfter = 10 * time.Minute
	}
	if c.Listen == nil {
		c.Listen = platform.Listen
	}
	c.platform.Memory = share.BudgetOf(c.MemoryBytes)
	c.platform = c.platform.WithDefaults()
	if c.Advertise == "" {
		c.Advertise = advertised(c.Peer)
	}
	var err error
	if c.addrs, err = peerinfo.EncodeAddrs(c.Addrs); err != nil {
		return c, err
	}
	return c, c.check()
}

// withQueuedLog returns the configuration with a Log that cannot block.
func (c Config) withQueuedLog() Config {
	if c.logQueue == nil {
		c.Log, c.logQueue = logqueue.Wrap(c.Log)
	}
	return c
}

// Check returns the error with which Start would refuse the configuration. It does not examine the data
// directory.
func (c Config) Check() error {
	_, err := c.withDefaults()
	return err
}

// advertised returns the address at which other nodes reach one that listens on an address.
func advertised(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if ip := net.ParseIP(host); err != nil || host != "" && (ip == nil || !ip.IsUnspecified()) {
		return listen
	}
	name, err := os.Hostname()
	if err != nil {
		return "" // check says what to do
	}
	return net.JoinHostPort(name, port)
}

func (c Config) check() error {
	if c.Dir == "" {
		return errors.New("a node needs a data directory")
	}
	if _, _, err := net.SplitHostPort(c.Peer); err != nil {
		return fmt.Errorf("peer address %q: %w", c.Peer, err)
	}
	advertise := c.Advertise
	if c.choosesPort() {
		advertise = withPort(advertise, "65535") // stands for any port
	}
	if err := peers.CheckAddress(advertise); err != nil {
		return fmt.Errorf("advertised address %q: %w", c.Advertise, err)
	}
	if size := peers.ProfileOf(c.peers(), &datadir.Identity{Peer: advertise}).Size(); c.addrs != "" && size > peers.ProfileBytesMax {
		return fmt.Errorf("the name and the addresses of the node have %d bytes, over the limit of %d: shorten Addrs", size, peers.ProfileBytesMax)
	}
	for _, addr := range c.Join {
		if err := peers.CheckAddress(addr); err != nil {
			return fmt.Errorf("join address %q: %w", addr, err)
		}
	}
	if !utf8.ValidString(c.Name) { // members tell each other their names in JSON
		return fmt.Errorf("the name %q is not valid UTF-8", c.Name)
	}
	if c.NeverVote && (c.Alone || !c.hasOthers()) {
		return errors.New("a node with --never-vote (Config.NeverVote) founds no cluster: name the peer addresses of the voters with --join (Config.Join), and omit --alone")
	}
	if c.Frozen && !c.Alone {
		return errors.New("a frozen node needs Config.Alone: other members would act on its data")
	}
	if c.Alone && c.hasOthers() {
		return errors.New("--alone cannot be combined with other members in --join")
	}
	if len(c.Join) > peers.JoinMax {
		return fmt.Errorf("%d addresses to join are over the limit of %d", len(c.Join), peers.JoinMax)
	}
	if len(c.RestoreFrom) > restoreFromBytesMax {
		return fmt.Errorf("the name of the backup to restore has %d bytes, over the limit of %d", len(c.RestoreFrom), restoreFromBytesMax)
	}
	if c.VerifyBytesPerSecond < 0 {
		return fmt.Errorf("a verification rate of %d bytes a second is negative", c.VerifyBytesPerSecond)
	}
	if c.MemoryBytes != 0 && c.MemoryBytes < share.BudgetMin {
		return fmt.Errorf("a MemoryBytes of %d is below the minimum of %d (%d MiB)", c.MemoryBytes, share.BudgetMin, share.BudgetMin>>20)
	}
	if c.CallTimeout < 0 {
		return fmt.Errorf("a call timeout of %v is negative", c.CallTimeout)
	}
	if c.ElectionTimeout < 10*time.Millisecond {
		return fmt.Errorf("an election timeout of %v is below 10ms", c.ElectionTimeout)
	}
	return c.checkSizeLimit(c.ArgsBytesMax)
}

// checkStart returns an error if a node with an identity could never get into a cluster.
func (c Config) checkStart(id datadir.Identity) error {
	return clusterpolicy.CheckStart(id, c.peers().Settings())
}

func (c Config) hasOthers() bool { return c.peers().HasOthers() }

// peers returns the configuration of the protocols between nodes, without the functions that need a Node.
func (c Config) peers() peers.Config {
	return peers.Config{
		Name: c.Name, Peer: c.Peer, Advertise: c.Advertise, HTTP: c.HTTP, RESP: c.RESP, Addrs: c.addrs,
		Join: c.Join, Alone: c.Alone, NeverVote: c.NeverVote, AloneAfter: c.AloneAfter,
		ElectionTimeout: c.ElectionTimeout, ReplaceAfter: c.ReplaceAfter, RecoverCommand: c.RecoverCommand, InitCommand: c.InitCommand,
		Dial: c.Dial, PeerTLS: c.PeerTLS, AlsoPlain: c.AlsoPlain, Log: c.Log, Platform: c.platform, Backups: c.Backups != nil,
	}
}
