package settings

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/text/textfile"
)

// A configuration file is YAML. Its keys are the flags of serve, and its values are written as on the command
// line, or as a list where the flag takes several:
//
//	data-dir: /var/lib/quorate
//	peer: ":7302"
//	join: [a:7302, b:7302, c:7302]

const (
	// ConfigFlag is the name of the flag that names the file.
	ConfigFlag = "config"
	// configMark is the annotation of the flag that names the file.
	configMark = "configuration file"
	// lineMark is the annotation of a flag whose value is from the file: its place, as FILE:LINE.
	lineMark = "line"
	// configBytesMax bounds the file. All flags with their help take under 10 KiB, and parsing YAML can take 400 times the
	// size of the text.
	configBytesMax = 256 << 10
	// configMistakesMax bounds the mistakes that are reported. It exceeds the number of flags.
	configMistakesMax = 100
)

// AddConfigFlag adds the flag that names the configuration file.
func AddConfigFlag(flags *pflag.FlagSet) {
	PathVar(flags, new(string), ConfigFlag, "YAML file with these flags as keys; flags and environment variables override it")
	flags.Lookup(ConfigFlag).Annotations = map[string][]string{configMark: nil}
}

// FromConfigFile sets the flags that have no value yet, if the command has a file. It reports all
// mistakes of the file at once.
func FromConfigFile(flags *pflag.FlagSet) error {
	f := flags.Lookup(ConfigFlag)
	if f == nil || f.Value.String() == "" {
		return nil
	}
	if _, marked := f.Annotations[configMark]; !marked {
		return nil // an argument of an operation
	}
	name := f.Value.String()
	content, err := textfile.ReadFile(name, configBytesMax)
	if opening, ok := errors.AsType[*fs.PathError](err); ok && opening.Op == "open" {
		// Its disk may come later, and a service manager does not restart a node after ExitUsage.
		return failure.New("%s: %v", name, opening.Err)
	}
	if err != nil {
		return failure.Usage("%s: %v", name, errors.Unwrap(err))
	}
	pairs, err := parseMapping(content)
	if err != nil && quotedBackslash.Match(content) {
		return failure.Usage("%s: %v; %s", name, err, backslashAdvice)
	}
	if err != nil {
		return failure.Usage("%s: %v", name, err)
	}
	var mistakes []string
	lines := make(map[*pflag.Flag]int)
	for i := 0; i < len(pairs); i += 2 {
		key, value := pairs[i], pairs[i+1]
		place := fmt.Sprintf("%s:%d", name, key.Line)
		if len(mistakes) == configMistakesMax {
			mistakes = append(mistakes, place+": too many mistakes; the rest of the file is not checked")
			break
		}
		f, err := FlagOfKey(flags, key.Value)
		switch {
		case err != nil:
		case lines[f] > 0:
			err = fmt.Errorf("%s is already set in line %d", f.Name, lines[f])
		default:
			lines[f] = key.Line
			err = setFromFile(f, value, place)
		}
		if err != nil {
			mistakes = append(mistakes, place+": "+err.Error())
		}
	}
	if len(mistakes) == 0 {
		return nil
	}
	failure := failure.Usage("%s", mistakes[0])
	failure.Hint = strings.Join(mistakes[1:], "\n")
	return failure
}

// parseMapping returns the keys and values of a YAML file, in turns.
func parseMapping(content []byte) ([]*yaml.Node, error) {
	var document, second yaml.Node
	decoder := yaml.NewDecoder(bytes.NewReader(content))
	if err := decoder.Decode(&document); err == io.EOF {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if err := decoder.Decode(&second); err != nil && err != io.EOF {
		return nil, err
	} else if err == nil && second.Content[0].Tag != "!!null" || decoder.Decode(new(yaml.Node)) != io.EOF {
		return nil, errors.New("the file has a second document after ---")
	}
	if top := document.Content[0]; top.Kind == yaml.MappingNode || top.Tag == "!!null" {
		return top.Content, nil
	}
	return nil, errors.New("the file must contain lines of the form key: value")
}

// backslashAdvice is for a path of Windows in double quotes.
const backslashAdvice = "within double quotes, YAML treats a backslash as an escape: use single quotes, or none"

// quotedBackslash matches a line with a backslash in double quotes, before any comment or single quote.
var quotedBackslash = regexp.MustCompile(`(?m)^[^#'"\n]*("[^"\\\n]*"[^#'"\n]*)*"[^"\n]*\\`)

// FlagOfKey returns the flag of a key, or an error that names the most similar one.
func FlagOfKey(flags *pflag.FlagSet, key string) (*pflag.Flag, error) {
	if f := flags.Lookup(key); f != nil && isSetting(f) {
		return f, nil
	}
	advice := "the keys are the flags of serve"
	if similar := similarSetting(flags, key); similar != "" {
		advice = "did you mean " + similar + "?"
	}
	return nil, fmt.Errorf("there is no key %.40q; %s", key, advice)
}

// similarSetting returns the name of the setting that a key probably means, or "".
func similarSetting(flags *pflag.FlagSet, key string) (similar string) {
	// As spelled for the environment or for other programs: QUORATE_DATA_DIR, data_dir, dataDir.
	plain := strings.NewReplacer("-", "", "_", "")
	wanted := plain.Replace(strings.ToLower(key))
	least := min(len(wanted)/2, 3) + 1
	flags.VisitAll(func(f *pflag.Flag) {
		name := plain.Replace(f.Name)
		distance := editDistance(wanted, name)
		if strings.HasPrefix(name, wanted) || strings.HasSuffix(wanted, name) {
			distance = min(distance, 2)
		}
		isCloser := distance < least || distance == least && len(f.Name) < len(similar) // backup-dir is backup-to, not backup-sse
		if isSetting(f) && isCloser {
			similar, least = f.Name, distance
		}
	})
	return similar
}

// isSetting reports whether a flag may be in the file.
func isSetting(f *pflag.Flag) bool { return f.Name != ConfigFlag && f.Name != "help" }

// editDistance returns how many bytes must be inserted, deleted, replaced or swapped with their neighbor to turn a into b.
func editDistance(a, b string) int {
	// The rows have the distances of three consecutive prefixes of a from each prefix of b.
	older, previous, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		older, previous, row = previous, row, older
		row[0] = i + 1
		for j := range len(b) {
			replaced := previous[j]
			if a[i] != b[j] {
				replaced++
			}
			row[j+1] = min(replaced, row[j]+1, previous[j+1]+1)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], older[j-1]+1)
			}
		}
	}
	return row[len(b)]
}

// setFromFile gives a flag its value from the file, unless it has one. The flag parses the text, so the
// types of YAML play no part: the name 007 is no number, and the name no is not false.
func setFromFile(f *pflag.Flag, value *yaml.Node, place string) error {
	items := []*yaml.Node{value}
	if _, several := f.Value.(pflag.SliceValue); several && value.Kind == yaml.SequenceNode {
		items = value.Content
	}
	for _, item := range items {
		if item.Alias != nil {
			item = item.Alias
		}
		switch {
		case item.Kind != yaml.ScalarNode:
			return fmt.Errorf("%s takes plain values; put an address such as [::1]:7302 in quotes", f.Name)
		case item.Tag == "!!null":
			return fmt.Errorf("%s has no value", f.Name)
		case f.Changed:
			continue
		}
		if err := f.Value.Set(item.Value); err != nil {
			if item.Style == yaml.DoubleQuotedStyle && strings.ContainsFunc(item.Value, screen.IsControl) {
				err = fmt.Errorf("%w; %s", err, backslashAdvice)
			}
			return fmt.Errorf("%s %s", f.Name, describeInvalid(f, item.Value, err))
		}
	}
	if !f.Changed {
		f.Changed, f.Annotations = true, map[string][]string{lineMark: {place}}
	}
	return nil
}

// PrintSettings prints the flags that have a value as YAML, with its source in a comment.
func (e *Environment) PrintSettings(w io.Writer, flags *pflag.FlagSet) error {
	onCommandLine := make(map[*pflag.Flag]bool)
	flags.Visit(func(f *pflag.Flag) { onCommandLine[f] = true })
	settings := yaml.Node{Kind: yaml.MappingNode}
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Changed || !isSetting(f) {
			return
		}
		value := &yaml.Node{Kind: yaml.ScalarNode, Value: f.Value.String()}
		if f.Value.Type() == "string" {
			value.Tag = "!!str" // in quotes if it is empty
		}
		if several, ok := f.Value.(pflag.SliceValue); ok {
			value = &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
			for _, item := range several.GetSlice() {
				value.Content = append(value.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: item})
			}
		}
		value.LineComment = "$" + e.Variable(f.Name)
		if place, ok := f.Annotations[lineMark]; ok {
			value.LineComment = place[0]
		} else if onCommandLine[f] {
			value.LineComment = "--" + f.Name
		}
		settings.Content = append(settings.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: f.Name}, value)
	})
	text, err := yaml.Marshal(&settings)
	if err == nil {
		_, err = w.Write(text)
	}
	return err
}
