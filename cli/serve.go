package cli

import (
	"context"
	"math"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/sys/ports"
	"github.com/quorate/quorate/node"
)

// claimMargin is the time that a busy machine may need to dial and answer, several times over.
const claimMargin = 250 * time.Millisecond

// claimWait returns how long a new node without --join and --alone waits for members that dial its
// address. A leader dials a member that does not answer at least each half election timeout;
// without a leader, a candidate requests votes within two election timeouts.
func claimWait(election time.Duration) time.Duration { return 2*election + claimMargin }

func (p *program) serveCommand() (cmd *cobra.Command) {
	return p.serveWith(func(s *serverFlags, ctx context.Context) error {
		s.misspelledVariables = p.MisspelledVariables()
		cmd.Root().ResetCommands() // the other commands would take a tenth of an idle node's heap
		p.shareWithService(s.config.Dir)
		return s.run(ctx)
	})
}

// serveWith returns the command serve, which ends with a call of run.
func (p *program) serveWith(run func(*serverFlags, context.Context) error) *cobra.Command {
	s := serverFlags{program: p}
	var until moment
	var acceptSuspect bool
	verifyRate := settings.ByteSize(2 << 20)
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run a node of a cluster",
		Long: `Run a node of a cluster. Use the same command for the first start, for every restart,
for a new or replacement machine, and for a machine that has lost its disk.

If any member in --join belongs to a cluster, a new node joins that cluster. Otherwise
it waits, and is not ready: run init once to found a new cluster. One voter with
observers lists its own address in --join.

With --alone, the node is a cluster by itself. It needs no init, and admits no other
member. To grow it, restart it with --join instead. With an empty data directory and
--peer not on loopback, it first listens for 3 s, and stops if a cluster dials it.
Without --http and --peer, it has the addresses of dev.

With --never-vote, the node is an observer: it has all data and serves every API, but it
never votes, leads or founds a cluster. Observers may come and go without an operator.

A new node with neither flag refuses to start, so that a node that lost its disk cannot
become a second cluster. On a loopback address it waits for 2 s instead, and then runs
alone if no cluster knows its address.

--restore names the backup with which a new cluster begins: at init, or with --alone at
the first start. Without a backup there, no cluster begins. The flag has no effect once
the cluster exists, so you can leave it set.

A node with damaged data repairs itself from the other members. If it cannot start
without them, it retries until they have a sound majority.

The node logs to standard error, or to --log-file. SIGHUP reopens that file and
reloads --resp-password-file. Exit code 9 means that a restart will not help: the
node was removed from its cluster; its data directory is outdated, a copy, damaged
and not repaired, or belongs to another service or cluster; it has --alone and other members;
or a member runs a release before v0.7.0. The last line of the log says what to do.`,
		Example: "  " + p.Name + " serve --data-dir /var/lib/" + p.dirName() + " --http 10.0.0.1:7300 --resp 10.0.0.1:7301 \\\n" +
			`      --peer 10.0.0.1:7302 --join "10.0.0.1:7302,10.0.0.2:7302,10.0.0.3:7302" \` + "\n" +
			"      --secret-file cluster.secret",
		GroupID: process.GroupServer,
		Args:    settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if s.config.Alone {
				s.useDevAddresses(cmd.Flags())
			}
			if s.config.ReplaceAfter == 0 {
				s.config.ReplaceAfter = -1
			}
			if s.config.VerifyInterval < 0 {
				return failure.Usage("--verify-interval is %v: must not be negative", s.config.VerifyInterval)
			}
			if s.config.VerifyInterval == 0 {
				s.config.VerifyInterval = -1
			}
			if verifyRate == 0 {
				return failure.Usage("--verify-rate is 0: must be positive; --verify-interval 0 switches verification off")
			}
			s.config.VerifyBytesPerSecond = int64(min(verifyRate, math.MaxInt64))
			if s.restore == "" && until.History != "" {
				return failure.Usage("--restore-history needs --restore")
			}
			if s.restore == "" && until != (moment{}) {
				return failure.Usage("--restore-until needs --restore")
			}
			if err := p.refuseMomentVariables(until, "restore-"); err != nil && s.restore != "" {
				return err
			}
			if err := p.CheckLocation(s.restore); err != nil {
				return failure.Usage("--restore: %v", err)
			}
			if s.config.LogRetention == 0 || cmd.Flags().Changed("trailing-entries") && !cmd.Flags().Changed("log-retention") {
				s.config.LogRetention = -1
			}
			s.config.Restore, s.config.RestoreFrom = p.restoreFrom(cmd.Context(), s.restore, until, acceptSuspect)
			if ports.IsLoopback(s.config.Peer) {
				s.config.AloneAfter = claimWait(s.config.ElectionTimeout)
			}
			s.listening = func(addrs map[string]string) {
				s.config.Log.Info("listening", "http", addrs[ports.HTTP], "resp", addrs[ports.RESP], "peer", s.config.Peer, "data", screen.Absolute(s.config.Dir))
				for _, l := range s.listeners {
					if addr := addrs[l.Name]; addr != "" {
						s.config.Log.Info("listening for a protocol of the program", "listener", l.Name, "address", addr)
					}
				}
			}
			return run(&s, cmd.Context())
		},
	}
	s.addTo(cmd, node.Config{}, "", "")
	flags := cmd.Flags()
	flags.StringSliceVar(&s.config.Join, "join", nil, "peer addresses of members; may include this node")
	flags.BoolVar(&s.config.Alone, "alone", false, "be a single-node cluster that admits no other member")
	flags.BoolVar(&s.config.NeverVote, "never-vote", false, "be an observer: have all data and serve, but never vote or lead")
	settings.PathVar(flags, &s.restore, "restore", "backup file or location with which a new cluster begins")
	flags.Var(&until, "restore-until", untilHelp)
	flags.StringVar(&until.History, "restore-history", "", historyHelp)
	flags.BoolVar(&acceptSuspect, "restore-"+acceptSuspectFlag, false, acceptSuspectHelp)
	flags.DurationVar(&s.config.ReplaceAfter, "replace-after", 10*time.Minute, "how long a voter may be down before a standby replaces it, or a standby or an observer before it is forgotten; 0 for never")
	flags.Uint64Var(&s.config.SnapshotEntries, "snapshot-entries", 8192, "log entries between snapshots")
	flags.Uint64Var(&s.config.TrailingEntries, "trailing-entries", 4096, "log entries to keep before a snapshot")
	flags.DurationVar(&s.config.LogRetention, "log-retention", 10*time.Minute, "how far back a watch can resume, up to 1 GiB of log; off if only --trailing-entries is given")
	flags.DurationVar(&s.config.ElectionTimeout, "election-timeout", time.Second, "time without a leader before an election")
	flags.IntVar(&s.config.LeaderPriority, "leader-priority", 0, "leadership priority; the healthy voter with the highest priority becomes the leader")
	flags.DurationVar(&s.config.CallTimeout, "call-timeout", time.Second, "time limit for one command, and for a query between two reads")
	flags.DurationVar(&s.config.VerifyInterval, "verify-interval", 2*time.Minute, "pause between background verifications of the data; 0 for none")
	flags.Var(&verifyRate, "verify-rate", "bytes per second that background verification may read, such as 2MiB")
	flags.BoolVar(&s.config.NoRepair, "no-repair", false, "do not replace damaged data with a copy from the other members")
	settings.AddConfigFlag(flags)
	s.backups.addTo(cmd)
	s.logs.AddTo(cmd, "info")
	return cmd
}

// useDevAddresses gives a lone node the addresses of dev that it cannot do without. It opens a Redis port only if the flags name
// no port for clients at all.
func (s *serverFlags) useDevAddresses(flags *pflag.FlagSet) {
	if !flags.Changed("peer") {
		s.config.Peer = settings.DefaultPeer
	}
	if flags.Changed("http") {
		return
	}
	s.http = settings.DefaultHTTP
	if !flags.Changed("resp") {
		s.resp.addr = settings.DefaultRESP
	}
}
