//go:build long

package chaos

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// A script has a command line, or an HTTP request, on each line:
//
//	put a 'two words'     words are separated by spaces, and may be enclosed in single or double quotes
//	~status -o json       the output varies: only its JSON fields and their types are compared with a release's
//	NAME= lease.open      stores the output as $NAME
//	rows restore < $NAME  the last word is the input
//	POST /get {"key":1}   a request to the first node; its status counts as the exit code
//	kill 1                kills a node
//
// Indented lines describe the line above them:
//
//	exit 3                the exit code, if it is not 0, or the status, if it is not 200
//	has TEXT              the output contains the text
//	lacks TEXT            it does not
//	except v0.5.0         that release gives a wrong result, which is not compared

// toolLine is a line of a script.
type toolLine struct {
	text     string
	varies   bool
	variable string // stores the output, if not empty
	// The other fields are set by indented lines.
	wantExit           int
	has, lacks, except []string
}

// toolResult is what a line has done.
type toolResult struct {
	toolLine
	exit     int
	out, log string
}

var (
	scriptWord = regexp.MustCompile(`'([^']*)'|"([^"]*)"|(\S+)`)
	assignment = regexp.MustCompile(`^([A-Z]+)= (.*)`)
)

func readScript(t *testing.T, file string) (script []toolLine) {
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for text := range strings.Lines(string(content)) {
		text = strings.TrimRight(text, "\r\n")
		switch {
		case text == "" || text[0] == '#':
		case text[0] == ' ':
			if err := script[len(script)-1].describe(strings.TrimLeft(text, " ")); err != nil {
				t.Fatalf("%s: %v", file, err)
			}
		default:
			script = append(script, parseLine(text))
		}
	}
	return script
}

func parseLine(text string) (line toolLine) {
	if parts := assignment.FindStringSubmatch(text); parts != nil {
		return toolLine{text: parts[2], varies: true, variable: parts[1]}
	}
	line.text, line.varies = strings.CutPrefix(text, "~")
	if line.isRequest() {
		line.wantExit = http.StatusOK
	}
	return line
}

// describe applies an indented line.
func (l *toolLine) describe(text string) (err error) {
	switch verb, rest, _ := strings.Cut(text, " "); verb {
	case "exit":
		l.wantExit, err = strconv.Atoi(rest)
	case "has":
		l.has = append(l.has, rest)
	case "lacks":
		l.lacks = append(l.lacks, rest)
	case "except":
		l.except = append(l.except, rest)
	default:
		err = fmt.Errorf("%q does not describe a line", text)
	}
	return err
}

func (l toolLine) isRequest() bool {
	return strings.HasPrefix(l.text, "GET /") || strings.HasPrefix(l.text, "POST /")
}

// mustBeAsDescribed checks a result against the indented lines.
func (r toolResult) mustBeAsDescribed(t *testing.T) {
	t.Helper()
	if r.exit != r.wantExit || strings.Contains(r.log, "panic") {
		t.Errorf("%s: exit code %d, want %d: %.500q\n%.2000s", r.text, r.exit, r.wantExit, r.out, r.log)
		return
	}
	for _, text := range r.has {
		if !strings.Contains(r.out, text) {
			t.Errorf("%s: the output lacks %q:\n%.6000s", r.text, text, r.out)
		}
	}
	for _, text := range r.lacks {
		if strings.Contains(r.out, text) {
			t.Errorf("%s: the output has %q:\n%.6000s", r.text, text, r.out)
		}
	}
}

// scriptRunner runs the lines of scripts against a cluster, in its directory.
type scriptRunner struct {
	on      *cluster
	program string
	// env is the whole environment of the program.
	env       []string
	variables map[string]string
	// https sends the requests, with $PASSWORD as the token.
	https *http.Client
}

func (r *scriptRunner) run(line toolLine) toolResult {
	var words []string
	for _, parts := range scriptWord.FindAllStringSubmatch(line.text, -1) {
		words = append(words, os.Expand(parts[1]+parts[2]+parts[3], func(name string) string { return r.variables[name] }))
	}
	result := toolResult{toolLine: line}
	switch {
	case words[0] == "kill":
		i, err := strconv.Atoi(words[1])
		r.on.must(err)
		r.on.kill(i)
	case line.isRequest():
		result.exit, result.out = r.request(words[0], words[1], strings.Join(words[2:], " "))
	default:
		result.exit, result.out, result.log = r.execute(words...)
	}
	if line.variable != "" {
		r.variables[line.variable] = strings.TrimSpace(result.out)
	}
	result.out = r.on.numberMembers(result.out)
	return result
}

func (r *scriptRunner) execute(words ...string) (exit int, output, log string) {
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(testkit.Context(r.on.t), r.program, words...)
	if at := slices.Index(cmd.Args, "<"); at >= 0 {
		cmd.Stdin = strings.NewReader(cmd.Args[at+1])
		cmd.Args = cmd.Args[:at]
	}
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = r.on.dir, r.env, &stdout, &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		r.on.t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()
}

// request returns the status and the body of a response. Of a stream of events, it reads only the first data.
func (r *scriptRunner) request(method, path, body string) (status int, output string) {
	c := r.on
	request, err := http.NewRequestWithContext(testkit.Context(c.t), method, "https://"+c.nodes[0].config.HTTP+path, strings.NewReader(body))
	c.must(err)
	request.Header.Set("Authorization", "Bearer "+r.variables["PASSWORD"])
	request.Header.Set("Quorate-Timeout", testkit.Timeout.String())
	response, err := r.https.Do(request)
	c.must(err)
	defer response.Body.Close()
	if !strings.HasPrefix(response.Header.Get("Content-Type"), "text/event-stream") {
		content, err := io.ReadAll(response.Body)
		c.must(err)
		return response.StatusCode, string(content)
	}
	for events := bufio.NewReader(response.Body); !strings.HasPrefix(output, "data:"); {
		output, err = events.ReadString('\n')
		c.must(err)
	}
	return response.StatusCode, output
}

// complete returns what a program offers a shell for a word after a command.
func complete(t *testing.T, program, command, word string, env ...string) string {
	cmd := exec.Command(program, slices.Concat([]string{"__complete"}, strings.Fields(command), []string{word})...)
	cmd.Env = append([]string{}, env...)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("complete %s: %v", command, err)
	}
	return string(out)
}

// commandsOf returns all commands in the tree of a program, such as "backup" and "backup log".
func commandsOf(t *testing.T, program string, env ...string) []string {
	commands := []string{""}
	for i := 0; i < len(commands); i++ {
		for line := range strings.Lines(complete(t, program, commands[i], "", env...)) {
			if name, _, ok := strings.Cut(line, "\t"); ok && name != "help" && name[0] != '-' {
				commands = append(commands, strings.TrimSpace(commands[i]+" "+name))
			}
		}
	}
	return commands[1:]
}
