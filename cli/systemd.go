package cli

import (
	"context"
	"log/slog"
	"net"
	"os"
	"strings"
	"time"

	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/node"
)

// notifyInterval is how often the line for systemctl status is renewed. It is also the time limit for
// one message.
const notifyInterval = 2 * time.Second

// notifySystemd reports on a node as sd_notify(3) describes, until process ends or the node stops. It does nothing unless
// systemd has started the process.
//
// READY means that the data directory and the ports are open, and not that there is a leader: otherwise
// members that are started one after the other would wait for each other (etcd issue 13785). STOPPING is sent
// only if process has ended, because a node may also start again within its process.
func notifySystemd(process context.Context, n *node.Node, log *slog.Logger) {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return
	}
	if err := notify(socket, "READY=1"); err != nil {
		log.Error("cannot notify systemd that the node has started", "error", err)
	}
	ticker := time.NewTicker(notifyInterval)
	defer ticker.Stop()
	for sent := ""; process.Err() == nil; {
		if line := statusLine(process, n); line != sent && process.Err() == nil && notify(socket, "STATUS="+line) == nil {
			sent = line
		}
		select {
		case <-process.Done():
		case <-n.Done():
			if process.Err() == nil {
				return
			}
		case <-ticker.C:
		}
	}
	_ = notify(socket, "STOPPING=1\nSTATUS=") // systemd sees the end of the process anyway
}

// notifyRestart tells systemd why no node runs at the moment. It also sends READY, because a damaged node may wait for
// members that are started only after this one.
func notifyRestart(cause error) {
	if socket := os.Getenv("NOTIFY_SOCKET"); socket != "" {
		_ = notify(socket, "READY=1\nSTATUS=not ready: "+screen.Escape(cause.Error())) // the log has the cause too
	}
}

// statusLine returns the summary of the cluster, or what the node waits for.
func statusLine(ctx context.Context, n *node.Node) string {
	waiting, cancel := context.WithTimeout(ctx, notifyInterval/4)
	defer cancel()
	line := ""
	if err := n.Ready(waiting); err != nil {
		line = "not ready: " + err.Error()
	} else {
		line = monitor.Describe(n.Status(ctx))
	}
	return strings.ReplaceAll(line, "\n", " ") // a new line would begin another assignment
}

// notify sends one message to systemd.
func notify(socket, message string) error {
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(notifyInterval)); err != nil {
		return err
	}
	_, err = conn.Write([]byte(message))
	return err
}
