package docs

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"praetor/internal/dev/process"
)

const (
	commandTimeout  = process.Timeout       // limit for a command to finish or an agent to start
	pollInterval    = 50 * time.Millisecond // delay between retries of a read-only command
	stablePollCount = 40                    // output unchanged for this many polls is considered final
)

// A shell runs the commands of one page in a real bash process, so they behave as they
// would for a reader. Each shell has its own directory and its own range of loopback
// addresses. Where the page says 127.0.0.N, the shell uses 127.A.B.N and translates the
// address back in the output. It translates generated UUIDs in the same way.
//
// The agents are bash's jobs, not process.Agents, because pages start them with "&" and
// stop them with "kill %1".
type shell struct {
	t            testing.TB
	dir          string
	addrPrefix   string // "127.A.B."
	bin          map[string]string
	in           io.WriteCloser // bash's standard input
	out          chan string    // bash's output lines; closed when it exits
	ids          uuidMap        // UUIDs printed by earlier commands
	undoFlags    [2]string      // the last match of each revertFlags pattern in the output
	agentStarted bool

	pollTimeout time.Duration // how long to wait for output to match the page; 0 after the first timeout
}

// defaultAgent starts the agent for reference and manual pages that do not start one
// themselves. Chapters always start their own.
const defaultAgent = "praetor agent -dev -node n1 >n1.log 2>&1 &"

// preamble enables job control, as in an interactive shell, and makes bash kill its
// agents when it exits, regardless of how the test ends.
const preamble = `set -m; trap 'kill -9 $(jobs -p)' EXIT` + "\n"

// endMarker starts the line that bash prints after each command. The exit code follows
// it.
const endMarker = "-- the command has ended: "

func newShell(t testing.TB, bin map[string]string, pollTimeout time.Duration) *shell {
	t.Helper()
	s := &shell{t: t, dir: t.TempDir(), addrPrefix: reserveLoopbackNet(t), bin: bin, pollTimeout: pollTimeout, out: make(chan string)}
	// Wrap praetor so that agents bind to this shell's loopback range by default.
	wrapper := fmt.Sprintf("#!/bin/sh\nif [ \"$1\" = agent ]; then shift; set -- agent -bind=%[1]s1 -client=%[1]s1 \"$@\"; fi\nexec '%[2]s' \"$@\"\n",
		s.addrPrefix, bin["praetor"])
	wrapperDir := t.TempDir()
	// If a parallel test forked while the script is open for writing, running
	// the script could fail with ETXTBSY (golang/go#22315).
	syscall.ForkLock.RLock()
	err := os.WriteFile(filepath.Join(wrapperDir, "praetor"), []byte(wrapper), 0o755)
	syscall.ForkLock.RUnlock()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("bash", "--norc", "--noprofile")
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), "CONSUL_HTTP_TOKEN=", "CONSUL_HTTP_ADDR="+s.addrPrefix+"1:8500",
		"PATH="+strings.Join([]string{wrapperDir, filepath.Dir(bin["praetor"]), os.Getenv("PATH")}, string(os.PathListSeparator)))
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = w, w
	if s.in, err = cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Skipf("pages need bash: %v", err)
	}
	w.Close()
	go func() {
		defer close(s.out)
		for lines := bufio.NewReader(r); ; {
			line, err := lines.ReadString('\n')
			if err != nil {
				return
			}
			s.out <- strings.TrimSuffix(line, "\n")
		}
	}()
	t.Cleanup(func() {
		s.in.Close()
		for range s.out { // drain until bash and its agents have exited
		}
		cmd.Wait()
		r.Close()
	})
	if _, err := io.WriteString(s.in, preamble); err != nil {
		t.Fatal(err)
	}
	return s
}

// reserveLoopbackNet reserves a prefix "127.A.B." until the test ends. It holds the
// reservation by listening on the range's last address, which excludes tests in other
// processes too. A and B are single digits so that translating an address does not
// change its length.
func reserveLoopbackNet(t testing.TB) string {
	if l, err := net.Listen("tcp", "127.1.0.254:0"); err != nil {
		t.Skipf("pages need the loopback network 127.0.0.0/8, not only 127.0.0.1: %v", err)
	} else {
		l.Close()
	}
	for i := range 90 {
		i = (i + os.Getpid()) % 90
		n := fmt.Sprintf("127.%d.%d.", 1+i/10, i%10)
		if l, err := net.Listen("tcp", n+"254:8500"); err == nil {
			t.Cleanup(func() { l.Close() })
			return n
		}
	}
	t.Fatal("all 90 loopback networks are in use by other tests")
	return ""
}

var revertFlags = [2]*regexp.Regexp{regexp.MustCompile(` -to=\d+`), regexp.MustCompile(` -unchanged-since=\d+`)}

var pageAddr = regexp.MustCompile(`\b127\.0\.0\.(\d+)`)

// toActual replaces the page's addresses and UUIDs with those of the test. toDocumented
// does the reverse, and also translates the hexadecimal addresses that appear in DNS
// names.
func (s *shell) toActual(text string) string {
	text = s.ids.toActual(text)
	for i, actual := range s.undoFlags {
		if actual != "" && strings.HasPrefix(text, "praetor kv revert ") {
			text = revertFlags[i].ReplaceAllString(text, actual)
		}
	}
	return pageAddr.ReplaceAllString(strings.ReplaceAll(text, "localhost", "127.0.0.1"), s.addrPrefix+"$1")
}

func (s *shell) toDocumented(text string) string {
	var a, b int
	if _, err := fmt.Sscanf(s.addrPrefix, "127.%d.%d.", &a, &b); err != nil {
		s.t.Fatal(err)
	}
	text = s.ids.toDocumented(strings.ReplaceAll(text, s.addrPrefix, "127.0.0."))
	return strings.ReplaceAll(text, fmt.Sprintf("7f%02x%02x", a, b), "7f0000")
}

// runCommand runs c and returns its output lines, with UUIDs translated to those on the
// page, and its exit code.
func (s *shell) runCommand(c command, rewrite bool) ([]string, int, error) {
	out, code, err := s.runWithRetry(c, rewrite)
	s.ids.learn(c.output, out)
	for i, pattern := range revertFlags {
		if actual := pattern.FindString(strings.Join(out, "\n")); actual != "" {
			s.undoFlags[i] = actual
		}
	}
	for i := range out {
		out[i] = s.ids.toDocumented(out[i])
	}
	return out, code, err
}

// readOnlyCommand matches commands that are safe to repeat, unless they also match
// writeOrBlockingCurl.
var readOnlyCommand = regexp.MustCompile(`^(curl|dig|praetor (members|catalog|info|version|validate|status|history|kv get)) `)

// writeOrBlockingCurl matches a curl command that writes data or makes a blocking
// query.
var writeOrBlockingCurl = regexp.MustCompile(` (-X|-d|-o|--data-binary) |[?&]index=`)

// runWithRetry runs a command. A read-only command is repeated until its output matches
// the page, because changes take time to propagate and the test runs commands faster
// than a reader types them.
func (s *shell) runWithRetry(c command, rewrite bool) ([]string, int, error) {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	deadline := time.After(s.pollTimeout)
	readOnly := readOnlyCommand.MatchString(c.line+" ") && !writeOrBlockingCurl.MatchString(c.line)
	for last, unchanged := []string(nil), 0; ; <-tick.C {
		out, code, err := s.run(c.line)
		if err != nil || !readOnly || match(c.output, out, textEllipsis, equivalent) == nil {
			return out, code, err
		}
		if unchanged++; !slices.EqualFunc(last, out, equivalent) {
			unchanged = 0
		}
		if rewrite && unchanged == stablePollCount {
			return out, code, nil
		}
		last = out
		if !rewrite { // back off, because each poll starts a process
			tick.Reset(pollInterval * time.Duration(min(1+unchanged, 10)))
		}
		select {
		case <-deadline:
			s.pollTimeout = 0
			return out, code, nil
		default:
		}
	}
}

// run executes a line in bash. If the line starts an agent, run waits until the agent
// responds. If it kills a process, run waits until the process exits.
func (s *shell) run(line string) (out []string, code int, err error) {
	translated := s.toActual(line)
	background := strings.HasSuffix(line, "&")
	if background && !strings.Contains(line, ">") {
		return nil, 0, errors.New("background command would write into the reader's terminal; add >FILE 2>&1")
	}
	out, code, err = s.eval(translated)
	for len(out) > 0 && out[len(out)-1] == "" {
		out = out[:len(out)-1]
	}
	for i := range out {
		out[i] = s.toDocumented(out[i])
	}
	if target, isKill := strings.CutPrefix(translated, "kill "); isKill && err == nil {
		_, _, err = s.eval("wait " + strings.TrimPrefix(target, "-9 "))
	}
	if background && err == nil {
		s.agentStarted = true
		err = s.waitForAgent(translated)
	}
	return out, code, err
}

// jobKilledNotice matches bash's message about a killed job. It is filtered out because
// a terminal would show it at some later prompt.
var jobKilledNotice = regexp.MustCompile(`^bash: line \d+: +\d+ (Killed|Terminated) `)

// eval sends a line to bash and returns its output and exit code.
func (s *shell) eval(line string) (out []string, code int, err error) {
	quoted := "'" + strings.ReplaceAll(line, "'", `'\''`) + "'"
	if _, err := fmt.Fprintf(s.in, "eval %s </dev/null; printf '\\n%s%%d\\n' $?\n", quoted, endMarker); err != nil {
		return nil, 0, err
	}
	deadline := time.After(commandTimeout)
	for {
		select {
		case text, ok := <-s.out:
			if !ok {
				return out, 0, errors.New("bash exited unexpectedly")
			}
			if status, ok := strings.CutPrefix(text, endMarker); ok {
				if n := len(out) - 1; out[n] == "" { // the output ended with a newline
					out = out[:n]
				}
				code, err = strconv.Atoi(status)
				return out, code, err
			}
			if !jobKilledNotice.MatchString(text) {
				out = append(out, text)
			}
		case <-deadline:
			return out, 0, fmt.Errorf("command did not finish within %v", commandTimeout)
		}
	}
}

var (
	clientFlag       = regexp.MustCompile(`-client=(\S+)`)
	singleServerFlag = regexp.MustCompile(` -(dev|bootstrap)( |$)`)
	logFile          = regexp.MustCompile(`>(\S+)`)
)

// waitForAgent waits until the agent started by line responds over HTTP. For a
// single-server cluster, it also waits until the agent is the leader.
func (s *shell) waitForAgent(line string) error {
	ip := s.addrPrefix + "1"
	if m := clientFlag.FindStringSubmatch(line); m != nil {
		ip = m[1]
	}
	return process.Poll(s.t.Context(), commandTimeout, func() error {
		leader, err := process.Leader(ip)
		if err == nil && (leader != "" || !singleServerFlag.MatchString(line)) {
			return nil
		}
		// Check that the agent, bash's latest background job, is still running.
		if _, code, err := s.eval("kill -0 $!"); err != nil || code != 0 {
			log, _ := os.ReadFile(filepath.Join(s.dir, logFile.FindStringSubmatch(line)[1]))
			return fmt.Errorf("agent %w during startup: %v\n%s", process.ErrExited, err, log)
		}
		return fmt.Errorf("agent at %s is not ready: %v", ip, err)
	})
}

// runningJobs returns the background jobs that are still running. Agents left running
// at the end of a page would hold the addresses that the next page needs.
func (s *shell) runningJobs() (out []string, err error) {
	out, _, err = s.eval("jobs -r")
	return out, err
}

// splitLines splits text into lines, ignoring trailing newlines.
func splitLines(text string) []string {
	if text = strings.TrimRight(text, "\n"); text == "" {
		return nil
	}
	return strings.Split(text, "\n")
}

// simCommand returns a "sim" command with the given arguments. If bug is not "",
// the command runs the simulator with that planted bug enabled.
func (s *shell) simCommand(ctx context.Context, bug string, args []string) (*exec.Cmd, error) {
	path := s.bin["sim"]
	if bug != "" {
		var err error
		if path, err = buildPlantedSim(); err != nil {
			return nil, err
		}
	}
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), "PRAETOR_PLANTED="+bug)
	return cmd, nil
}

// saveFile writes a block to the named file in the shell's directory, as the reader
// would.
func (s *shell) saveFile(name string, body []string) error {
	if name != filepath.Base(name) || name == "." || name == ".." {
		return fmt.Errorf("file name %q must not include a directory", name)
	}
	return os.WriteFile(filepath.Join(s.dir, name), []byte(s.toActual(strings.Join(body, "\n"))+"\n"), 0o644)
}
