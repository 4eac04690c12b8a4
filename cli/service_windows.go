package cli

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"
	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/eventlog"
	"golang.org/x/sys/windows/svc/mgr"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/logqueue"
)

// The service reports only the exit codes after which a restart does not help, and otherwise exits without reporting. Windows
// applies recovery actions to all reported codes or none, but always to a process that ends without reporting. The log goes to
// the event log, whose size Windows limits. The default account is LocalSystem, because any other account needs rights to files
// that install does not know about.

// stopMax bounds the time that server.Run takes to stop, and that the log takes to be written.
const stopMax = 30*time.Second + logqueue.FlushMax

// stopWait is how long the service manager and uninstall wait for a stop. A machine that shuts down is busy.
const stopWait = 2 * stopMax

// install creates the service that runs the command line serve. It does not start it.
func (s windowsService) install(p *program, serve []string) error {
	if err := p.refuseShellVariables(serve, isSystemVariable); err != nil {
		return err
	}
	path, err := os.Executable()
	if err != nil {
		return failure.New("%v", err)
	}
	manager, err := mgr.Connect()
	if err != nil {
		return s.failure(err)
	}
	defer manager.Disconnect()
	config := mgr.Config{
		DisplayName: s.name, Description: "A node of the replicated " + p.Service.Name() + " service.",
		StartType: mgr.StartAutomatic, ErrorControl: mgr.ErrorNormal, ServiceStartName: s.account,
	}
	args := append([]string{"service", "run", "--service-name", s.name, "--working-dir", screen.Absolute(".")}, serve...)
	service, err := manager.CreateService(s.name, path, config, args...)
	if err != nil {
		return s.failure(err)
	}
	defer service.Close()
	// The last action is repeated, and an hour without a failure resets the count.
	restarts := []mgr.RecoveryAction{{Type: mgr.ServiceRestart, Delay: time.Second}, {Type: mgr.ServiceRestart, Delay: 5 * time.Second}}
	err = errors.Join(service.SetRecoveryActions(restarts, uint32(time.Hour/time.Second)), setPreshutdownTimeout(service))
	if err == nil {
		_ = eventlog.Remove(s.name) // it is left if sc delete has removed the service
		err = eventlog.InstallAsEventCreate(s.name, eventlog.Error|eventlog.Warning|eventlog.Info)
	}
	if err != nil {
		return s.failure(errors.Join(err, service.Delete()))
	}
	p.warnOfAccess(s.account, s.adoptDataDir(p, serve))
	_, err = fmt.Fprintf(p.Out, "The service %s starts at each boot. To start it now: net start %[1]s\n", s.name)
	return failure.OfOutput(err)
}

// isSystemVariable reports whether an environment variable is set for the whole machine, so that services get it.
func isSystemVariable(name string) bool {
	key, err := registry.OpenKey(registry.LOCAL_MACHINE, `SYSTEM\CurrentControlSet\Control\Session Manager\Environment`, registry.QUERY_VALUE)
	if err != nil {
		return false
	}
	defer key.Close()
	value, _, _ := key.GetStringValue(name)
	return value != ""
}

// setPreshutdownTimeout makes a shutdown of Windows wait for the service. The default is 10 s, whatever the wait hint says.
func setPreshutdownTimeout(service *mgr.Service) error {
	info := binary.NativeEndian.AppendUint32(nil, uint32(stopWait.Milliseconds())) // a SERVICE_PRESHUTDOWN_INFO
	return windows.ChangeServiceConfig2(service.Handle, windows.SERVICE_CONFIG_PRESHUTDOWN_INFO, &info[0])
}

// uninstall stops the service and deletes it.
func (s windowsService) uninstall(ctx context.Context, p *program) error {
	manager, err := mgr.Connect()
	if err != nil {
		return s.failure(err)
	}
	defer manager.Disconnect()
	service, err := manager.OpenService(s.name)
	if err != nil {
		return s.failure(err)
	}
	defer service.Close()
	if err = stopService(ctx, service); err == nil {
		err = service.Delete()
	}
	if err != nil {
		return s.failure(err)
	}
	_ = eventlog.Remove(s.name) // there is none if sc create has made the service
	_, err = fmt.Fprintf(p.Out, "The service %s is removed. Its data directory stays, and its node is still a member of its cluster.\n", s.name)
	return failure.OfOutput(err)
}

// stopService stops a service if it runs, and waits for its end.
func stopService(ctx context.Context, service *mgr.Service) error {
	ctx, cancel := context.WithTimeout(ctx, stopWait)
	defer cancel()
	for {
		status, err := service.Query()
		if err != nil || status.State == svc.Stopped {
			return err
		}
		if status.State == svc.Running {
			_, _ = service.Control(svc.Stop) // it may have ended meanwhile
		}
		if !backoff.Sleep(ctx, 100*time.Millisecond) {
			return errors.New("it has not stopped")
		}
	}
}

// failure explains an error of the service manager.
func (s windowsService) failure(err error) error {
	switch {
	case errors.Is(err, windows.ERROR_ACCESS_DENIED):
		return failure.New("only an administrator can change services: use a terminal that was opened with \"Run as administrator\"")
	case errors.Is(err, windows.ERROR_SERVICE_EXISTS):
		return failure.New("the service %s already exists: uninstall it, or choose another --service-name", s.name)
	case errors.Is(err, windows.ERROR_SERVICE_DOES_NOT_EXIST):
		return failure.New("there is no service %s: name another with --service-name", s.name)
	case errors.Is(err, windows.ERROR_FAILED_SERVICE_CONTROLLER_CONNECT):
		return failure.Usage("only the service manager can run this command: use net start %s", s.name)
	}
	return failure.New("service %s: %v", s.name, err)
}

// run runs the command line serve under the service manager.
func (s windowsService) run(p *program, serve []string) error {
	// A service also gets the console events of a shutdown or a logoff. Only its manager stops it.
	signal.Reset(os.Interrupt, syscall.SIGTERM)
	log, err := eventlog.Open(s.name)
	if err != nil {
		return s.failure(err)
	}
	defer log.Close()
	node := *p
	node.Out, node.Log = io.Discard, eventWriter{log}
	err = svc.Run(s.name, serviceHandler{hangup: node.hangup, serve: func(ctx context.Context) int {
		if err := os.Chdir(s.dir); s.dir != "" && err != nil {
			fmt.Fprintf(node.Log, "the directory in which the service was installed is missing: %v\n", err)
			return failure.ExitFailure // its disk may come later
		}
		return node.run(ctx, serve)
	}})
	if err != nil {
		return s.failure(err)
	}
	return nil
}

// serviceHandler passes the requests of the service manager to a node.
type serviceHandler struct {
	// serve runs the node until ctx ends, and returns the exit code.
	serve  func(ctx context.Context) int
	hangup chan<- os.Signal
}

// Execute implements svc.Handler. The service counts as running at once, so that it can be stopped
// while its node waits for others.
func (h serviceHandler) Execute(_ []string, requests <-chan svc.ChangeRequest, status chan<- svc.Status) (ownCode bool, code uint32) {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	ended := make(chan int)
	go func() { ended <- h.serve(ctx) }()
	// At a preshutdown the network is still up, and there is time to transfer leadership.
	status <- svc.Status{State: svc.Running, Accepts: svc.AcceptStop | svc.AcceptPreShutdown | svc.AcceptShutdown | svc.AcceptParamChange}
	for {
		select {
		case request := <-requests:
			switch request.Cmd {
			case svc.Stop, svc.PreShutdown, svc.Shutdown:
				status <- svc.Status{State: svc.StopPending, CheckPoint: 1, WaitHint: uint32(stopWait.Milliseconds())}
				stop()
			case svc.ParamChange:
				select {
				case h.hangup <- syscall.SIGHUP:
				default: // one is waiting
				}
			}
		case exit := <-ended:
			if restartHelps(exit) && ctx.Err() == nil {
				os.Exit(exit) // the recovery actions are for a process that ends without saying so
			}
			return true, uint32(exit)
		}
	}
}

// restartHelps reports whether a node that has ended with an exit code should be started again.
func restartHelps(exit int) bool {
	return exit != failure.ExitOK && exit != failure.ExitUsage && exit != failure.ExitPermanent
}
