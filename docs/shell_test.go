package docs

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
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
)

const (
	commandTimeout  = 2 * time.Minute       // for a command, or for an agent to come up: it hangs
	pollInterval    = 50 * time.Millisecond // how often a question is asked again
	stablePollCount = 40                    // so many answers alike are taken for the last word
)

// A shell plays the reader of one page, who types into a real bash: what bash
// does not do for people, it does not do for the test. The reader has a folder
// of their own, and loopback addresses on which nobody else listens. The page
// says 127.0.0.N; the shell uses 127.A.B.N, and puts 127.0.0.N back into what
// bash prints. So it does with the UUIDs that the page's run made up.
type shell struct {
	t            testing.TB
	dir          string
	net          string // "127.A.B."
	bin          map[string]string
	in           io.WriteCloser // of bash
	out          chan string    // the lines that bash prints; closed when it ends
	ids          uuidMap        // the UUIDs that commands have printed
	agentStarted bool           // an agent was started

	pollTimeout time.Duration // for an answer to become what the page shows; 0 once one never did
}

// defaultAgent is what the pages of the reference and of the manual run on if
// they start no agent themselves. A chapter starts its own.
const defaultAgent = "praetor agent -dev -node n1 >n1.log 2>&1 &"

// preamble makes a bash that reads from a pipe behave as one in a terminal, and
// takes its agents along when it ends, however the test ends.
const preamble = `set -m; trap 'kill -9 $(jobs -p)' EXIT` + "\n"

// endMarker is the last line that bash prints for a command, with its exit code.
const endMarker = "-- the command has ended: "

func newShell(t testing.TB, bin map[string]string, pollTimeout time.Duration) *shell {
	t.Helper()
	s := &shell{t: t, dir: t.TempDir(), net: reserveLoopbackNet(t), bin: bin, pollTimeout: pollTimeout, out: make(chan string)}
	// What a reader's agent does without -bind, this one does on the test's network.
	wrapper := fmt.Sprintf("#!/bin/sh\nif [ \"$1\" = agent ]; then shift; set -- agent -bind=%[1]s1 -client=%[1]s1 \"$@\"; fi\nexec '%[2]s' \"$@\"\n", s.net, bin["praetor"])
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
	cmd.Env = append(os.Environ(), "CONSUL_HTTP_TOKEN=", "CONSUL_HTTP_ADDR="+s.net+"1:8500",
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
		for range s.out { // until bash and its agents have ended
		}
		cmd.Wait()
		r.Close()
	})
	if _, err := io.WriteString(s.in, preamble); err != nil {
		t.Fatal(err)
	}
	return s
}

// reserveLoopbackNet returns a "127.A.B." that no other test uses until this one ends, of
// this process or of another: whoever listens on its last address has it. A
// and B are single digits, so that no text changes its length.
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
	t.Fatal("all of 90 loopback networks are in use by other tests")
	return ""
}

var pageAddr = regexp.MustCompile(`\b127\.0\.0\.(\d+)`)

// toActual replaces the addresses of the page by those of the test, here the
// other way around, in hex too, as DNS names hold them.
func (s *shell) toActual(text string) string {
	text = s.ids.toActual(text)
	return pageAddr.ReplaceAllString(strings.ReplaceAll(text, "localhost", "127.0.0.1"), s.net+"$1")
}

func (s *shell) toDocumented(text string) string {
	var a, b int
	if _, err := fmt.Sscanf(s.net, "127.%d.%d.", &a, &b); err != nil {
		s.t.Fatal(err)
	}
	text = s.ids.toDocumented(strings.ReplaceAll(text, s.net, "127.0.0."))
	return strings.ReplaceAll(text, fmt.Sprintf("7f%02x%02x", a, b), "7f0000")
}

// runCommand runs a command and returns the lines that it prints, with the UUIDs of
// the page, and its exit code.
func (s *shell) runCommand(c command, rewrite bool) ([]string, int, error) {
	out, code, err := s.runWithRetry(c, rewrite)
	s.ids.learn(c.output, out)
	for i := range out {
		out[i] = s.ids.toDocumented(out[i])
	}
	return out, code, err
}

// readOnlyCommand is a command that changes nothing.
var readOnlyCommand = regexp.MustCompile(`^(curl|dig|praetor (members|catalog|info|version|validate|kv get)) `)

// writeOrBlockingCurl is a curl that changes something, or waits for a change.
var writeOrBlockingCurl = regexp.MustCompile(` (-X|-d|-o|--data-binary) |[?&]index=`)

// runWithRetry runs a command. One that only asks is asked again while its answer is
// not what the page shows: changes take a moment, and a reader types slower than a
// test.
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

// run types a line into bash. After a line that starts an agent it waits until
// that answers, and after a kill until the process has ended.
func (s *shell) run(line string) (out []string, code int, err error) {
	translated := s.toActual(line)
	background := strings.HasSuffix(line, "&")
	if background && !strings.Contains(line, ">") {
		return nil, 0, errors.New("what runs in the background would write into the reader's terminal: add >FILE 2>&1")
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

// jobKilledNotice is what bash says about a process that was killed: a terminal has it,
// too, at some later prompt.
var jobKilledNotice = regexp.MustCompile(`^bash: line \d+: +\d+ (Killed|Terminated) `)

// eval lets bash run a line, and returns what it prints and its exit code.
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
				return out, 0, errors.New("bash has ended")
			}
			if status, ok := strings.CutPrefix(text, endMarker); ok {
				if n := len(out) - 1; out[n] == "" { // the output ended with its line
					out = out[:n]
				}
				code, err = strconv.Atoi(status)
				return out, code, err
			}
			if !jobKilledNotice.MatchString(text) {
				out = append(out, text)
			}
		case <-deadline:
			return out, 0, fmt.Errorf("does not end within %v", commandTimeout)
		}
	}
}

var (
	clientFlag       = regexp.MustCompile(`-client=(\S+)`)
	singleServerFlag = regexp.MustCompile(` -(dev|bootstrap)( |$)`)
	logFile          = regexp.MustCompile(`>(\S+)`)
)

// waitForAgent waits until the agent that a line has started answers over HTTP, and,
// if it is alone, until it leads.
func (s *shell) waitForAgent(line string) error {
	ip := s.net + "1"
	if m := clientFlag.FindStringSubmatch(line); m != nil {
		ip = m[1]
	}
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	deadline := time.After(commandTimeout)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: commandTimeout}
	for {
		resp, err := client.Get("http://" + ip + ":8500/v1/status/leader")
		if err == nil {
			body, _ := io.ReadAll(resp.Body)
			resp.Body.Close()
			if !singleServerFlag.MatchString(line) || resp.StatusCode == http.StatusOK && len(body) > len(`""`+"\n") {
				return nil
			}
		}
		if _, code, err := s.eval("kill -0 $!"); err != nil || code != 0 {
			log, _ := os.ReadFile(filepath.Join(s.dir, logFile.FindStringSubmatch(line)[1]))
			return fmt.Errorf("the agent ended: %v\n%s", err, log)
		}
		select {
		case <-tick.C:
		case <-deadline:
			return fmt.Errorf("the agent at %s does not come up within %v: %v", ip, commandTimeout, err)
		}
	}
}

// runningJobs returns the agents that still run at the end of a page. They would keep
// the addresses that those of the next page need.
func (s *shell) runningJobs() (out []string, err error) {
	out, _, err = s.eval("jobs -r")
	return out, err
}

// splitLines splits output into lines, without the end of the last.
func splitLines(text string) []string {
	if text = strings.TrimRight(text, "\n"); text == "" {
		return nil
	}
	return strings.Split(text, "\n")
}

// simCommand returns a "sim run" with these arguments, of the code with the bug,
// which was planted, or of that without if bug is "".
func (s *shell) simCommand(ctx context.Context, bug string, args []string) (*exec.Cmd, error) {
	path := s.bin["sim"]
	if bug != "" {
		var err error
		if path, err = buildPlantedSim(); err != nil {
			return nil, err
		}
	}
	cmd := exec.CommandContext(ctx, path, append([]string{"run"}, args...)...)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), "PRAETOR_PLANTED="+bug)
	return cmd, nil
}

// saveFile writes a block that the reader saves under a name.
func (s *shell) saveFile(name string, body []string) error {
	if name != filepath.Base(name) || name == "." || name == ".." {
		return fmt.Errorf("%q: files of a page have no folders", name)
	}
	return os.WriteFile(filepath.Join(s.dir, name), []byte(s.toActual(strings.Join(body, "\n"))+"\n"), 0o644)
}
