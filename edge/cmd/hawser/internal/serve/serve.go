package serve

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/edge/observe/host"
	"hawser/edge/transport/handover"
	"hawser/proto/support/memlimit"
)

// server is the subset of the node.Node methods that the commands use.
type server interface {
	// Run serves until ctx is done, then drains and returns nil.
	Run(ctx context.Context) error
	// Kill aborts a drain immediately.
	Kill()
	// Reload applies the configuration keys that can be changed at run time. It logs any
	// other changed keys, which require a restart. It blocks until the server has started.
	Reload(config.Config) error
	// Started returns a channel that is closed once all listeners are open.
	Started() <-chan struct{}
	// Addrs returns the listen addresses. The result is valid once the Started channel is
	// closed.
	Addrs() node.Addrs
}

var _ server = (*node.Node)(nil)

// New returns the "dev", "serve" and "ready" commands.
func New(p command.Process) []*cobra.Command {
	return []*cobra.Command{newDev(p, openNode), newServe(p, openNode), newReady(p)}
}

// openNode adapts node.New to the opener type.
func openNode(cfg config.Config, log *slog.Logger) (server, error) {
	relaxTimers.Do(func() {
		if err := host.RelaxTimers(); err != nil {
			log.Info("cannot raise the timer slack, so the node uses more CPU time", "err", err)
		}
	})
	return node.New(cfg, log)
}

// relaxTimers is used once per process, which may run several nodes.
var relaxTimers sync.Once

func newServe(p command.Process, open opener) *cobra.Command {
	s := &command.Sources{Base: config.Default(), Environ: p.Environ}
	var checkUpgrade bool
	cmd := &cobra.Command{
		Use:   command.ServeName,
		Short: "Run a node",
		Long: "Run a node until it receives SIGTERM or SIGINT. The node then drains within node.drain_timeout.\n" +
			"A second signal stops the node immediately. On SIGHUP, the node reloads its configuration and\n" +
			"logs any changed keys that require a restart. On SIGUSR2, it upgrades in place, as with \"hawser\n" +
			"node upgrade\".\n\n" +
			"Every configuration key is also a flag. Flags override environment variables, which override the\n" +
			"configuration file. See deploy/manual/reference/configuration.md.\n\n" +
			"The exit code is 78 if the configuration or a flag is invalid, 1 if the node failed, 2 after a\n" +
			"crash, and 75 if \"hawser cluster restart\" stopped the node.",
		Example: "  hawser serve --config /etc/hawser/hawser.yml\n" +
			"  hawser serve --config hawser.yml --edge.listen :8080 --node.log_level debug",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if checkUpgrade {
				return answerCheck(p, s)
			}
			err := serveInProcess(cmd.Context(), p, s, open)
			if errors.Is(err, node.ErrRestart) {
				return command.ExitCode(command.ExitRestart)
			}
			if errors.Is(err, node.ErrRemoved) {
				return command.Usage(err) // restarting will not help without a new join token
			}
			return err
		},
	}
	s.AddFileFlag(cmd)
	s.AddKeyFlags(cmd)
	cmd.Flags().BoolVar(&checkUpgrade, handover.CheckFlag, false, "tell a running node whether this binary can take over from it")
	cmd.Flags().Lookup(handover.CheckFlag).Hidden = true
	return cmd
}

// opener creates a server without starting it.
type opener func(config.Config, *slog.Logger) (server, error)

// service runs a server and handles the signals of the process.
type service struct {
	// Immutable after newService.
	process command.Process
	sources *command.Sources
	open    opener
	cfg     config.Config // configuration at startup
	log     *slog.Logger
	logged  *logQueue      // the output of log
	level   *slog.LevelVar // current log level; updated on reload

	loading sync.Mutex // held while sources is in use after startup

	followsFiles bool          // optionally set before run; see fileWatcher
	owner        *node.Process // optionally set before run; nil if the server cannot be upgraded in place

	// Owned by run.
	supervisor *supervisor // nil unless systemd expects notifications
}

func newService(p command.Process, s *command.Sources, cfg config.Config, open opener) *service {
	level := &slog.LevelVar{}
	level.Set(cfg.Node.Level())
	logged := newLogQueue(p.Stderr, newLogger(p.Stderr, cfg, slog.LevelWarn))
	return &service{process: p, sources: s, open: open, cfg: cfg, level: level, log: newLogger(logged, cfg, level), logged: logged}
}

func newLogger(w io.Writer, cfg config.Config, level slog.Leveler) *slog.Logger {
	options := &slog.HandlerOptions{Level: level}
	var handler slog.Handler = slog.NewJSONHandler(command.Lines(w), options) // JSON allows bidirectional controls
	if cfg.Node.LogFormat == "text" {
		handler = slog.NewTextHandler(w, options)
	}
	return slog.New(handler)
}

// interruptEcho is how long further SIGINT signals are ignored after the first stop signal.
// Under "go tool", a single Ctrl-C is delivered twice: once by the terminal and once by the
// go command.
const interruptEcho = 250 * time.Millisecond

var errKilled = errors.New("drain aborted by a second signal")

// Intervals used by run.
const (
	startPollInterval = 100 * time.Millisecond // interval between calls to the "started" callback
	killWait          = time.Second            // time allowed for cleanup after a second stop signal
)

// run serves until a signal stops the server. Once the server is listening, run calls the
// "started" callback periodically until the callback returns true. The first SIGTERM or
// SIGINT starts a drain, and a second one stops the server immediately. SIGHUP reloads the
// configuration, and SIGUSR2 starts an upgrade.
func (s *service) run(ctx context.Context, started func(server) bool) error {
	defer s.logged.flush()
	warnings := s.sources.Warnings(s.cfg)
	for _, warning := range warnings {
		s.log.Warn("configuration", "warning", warning)
	}
	if err := host.DisableCoreDumps(); err != nil {
		s.log.Warn("cannot disable core dumps, so a crash may write keys to the disk", "err", err)
	}
	if limit := memlimit.Apply(os.DirFS("/"), s.process.Environ); limit != memlimit.None {
		s.log.Debug("derived the Go memory limit from the machine or the cgroup", "bytes", limit)
	}
	n, err := s.open(s.cfg, s.log)
	if err != nil {
		return err
	}
	if restarting, ok := n.(interface{ Supervised() }); ok && underSystemd(s.process.Environ, os.Getpid()) {
		restarting.Supervised()
	}
	if pod, ok := n.(interface{ RunsInPod(string) }); ok {
		pod.RunsInPod(command.Getenv(s.process.Environ, "STATEFULSET_REVISION")) // set by the Helm chart
	}
	if sharing, ok := n.(interface{ ShareConfig(config.Sources) }); ok {
		sources := s.sources.Settings()
		sources.Warn = nil // the node reads the sources concurrently with a reload
		sharing.ShareConfig(sources)
	}
	// A small buffer is enough. The loop below never blocks for long, and a dropped signal
	// would only duplicate a signal that is already queued.
	signals := make(chan os.Signal, 8)
	s.process.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	s.supervisor = findSupervisor(s.process.Environ, s.log)
	defer s.supervisor.close()
	upgraded, reloadDue := s.owner != nil && s.owner.Upgrading(), false
	if upgraded && s.supervisor.watchdogTicks() != nil {
		s.supervisor.notifyWatchdog(n) // the timer has kept running during the upgrade
	}
	pauses := s.allowUpgrades(n, signals)
	var tasks sync.WaitGroup
	defer tasks.Wait()

	ctx, drain := context.WithCancel(ctx)
	defer drain()
	done := make(chan error, 1) // the loop below receives the result, unless a second stop signal ends the wait
	go func() { done <- n.Run(ctx) }()

	hasStarted := func() bool {
		isUp := started(n)
		if nodes, canFollow := n.(fileFollower); isUp && canFollow && s.followsFiles {
			w := &fileWatcher{service: s, nodes: nodes, warnings: warnings}
			tasks.Go(func() { w.run(ctx) })
		}
		return isUp
	}
	var killed error
	var stopSignalAt time.Time // time of the first stop signal
	var poll, late <-chan time.Time
	up := n.Started()
	for {
		select {
		case err := <-done:
			return errors.Join(err, killed)
		case <-up:
			s.supervisor.notifyReady(n)
			up = nil
			if reloadDue {
				s.reload(n)
			}
			if !hasStarted() {
				ticker := time.NewTicker(startPollInterval)
				defer ticker.Stop()
				poll = ticker.C
			}
		case <-s.supervisor.startTicks():
			s.supervisor.notifyProgress(host.BytesRead())
		case <-poll:
			if ctx.Err() != nil || hasStarted() {
				poll = nil
			}
		case paused := <-pauses:
			s.supervisor.notifyPause(n, paused)
		case <-late:
			return killed
		case <-s.supervisor.watchdogTicks():
			s.supervisor.notifyWatchdog(n)
		case sig := <-signals:
			switch {
			case sig == syscall.SIGHUP && upgraded && up != nil:
				reloadDue = true // to the operator, the node has never stopped
			case sig == syscall.SIGHUP:
				s.reload(n)
			case sig == handover.Signal:
				tasks.Go(func() { s.upgrade(ctx, n.(upgradable)) }) // the check must not delay the watchdog
			case ctx.Err() == nil:
				s.log.Info("shutting down; send a second signal to stop immediately", "signal", sig.String())
				s.supervisor.notifyStopping()
				drain()
				stopSignalAt = time.Now()
			case sig == os.Interrupt && time.Since(stopSignalAt) < interruptEcho:
			default:
				if killed != nil {
					return killed
				}
				killed, late = errKilled, time.After(killWait)
				n.Kill()
			}
		}
	}
}

// reload reads the configuration again and passes it to the node. The node logs the keys
// that it applied and the keys that require a restart. If the new configuration is invalid,
// the current configuration stays in effect.
func (s *service) reload(n server) {
	select {
	case <-n.Started():
	default:
		s.log.Warn("configuration not reloaded: the node is still starting")
		return
	}
	s.supervisor.notifyReloading()
	defer s.supervisor.notifyReady(n)
	cfg, _, _, err := s.load()
	if err == nil {
		err = n.Reload(cfg)
	}
	if err != nil {
		s.log.Error("configuration not reloaded", "err", err)
		return
	}
	s.level.Set(cfg.Node.Level())
}

// load reads the configuration again. It also returns the files that it depends on, even after an error.
func (s *service) load() (cfg config.Config, paths, warnings []string, err error) {
	s.loading.Lock()
	defer s.loading.Unlock()
	paths = []string{s.sources.Path(), config.EnvFile(s.sources.Path())}
	s.sources.Uses = func(more []string) { paths = append(paths, more...) }
	if cfg, err = s.sources.Load(); err == nil {
		warnings = s.sources.Warnings(cfg)
	}
	return cfg, paths, warnings, err
}
