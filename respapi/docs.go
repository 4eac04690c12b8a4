package respapi

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/resp"
)

// Positions in an element of COMMAND INFO.
const (
	infoName = iota
	infoArity
	infoFlags
	infoFirstKey
	infoLastKey
	infoKeyStep
	infoCategories
	infoTips
	infoKeySpecs
	infoSubcommands
	infoPlaces
)

// ReadDocs parses the replies of redis-server 7.0 to COMMAND INFO <names…> and COMMAND DOCS
// <names…>, both in RESP3. The keys of the map are the names in upper case. Subcommands are part of
// their containers.
func ReadDocs(captured []byte) (map[string]Docs, error) {
	r := resp.NewReplyReader(bytes.NewReader(captured), resp.DefaultReplyLimits())
	infos, err := r.Read()
	if err != nil {
		return nil, fmt.Errorf("read the reply to COMMAND INFO: %w", err)
	}
	texts, err := r.Read()
	if err != nil {
		return nil, fmt.Errorf("read the reply to COMMAND DOCS: %w", err)
	}
	if infos.Kind() != resp.Array || texts.Kind() != resp.Map {
		return nil, fmt.Errorf("the replies have the kinds %v and %v, want %v and %v", infos.Kind(), texts.Kind(), resp.Array, resp.Map)
	}
	docs := make(map[string]Docs, len(infos.List()))
	for i, info := range infos.List() {
		if len(info.List()) != infoPlaces {
			return nil, fmt.Errorf("element %d of COMMAND INFO has %d fields, want %d", i, len(info.List()), infoPlaces)
		}
		name := strings.ToUpper(info.List()[infoName].Text())
		docs[name] = Docs{Info: info}
	}
	for name, text := range pairs(texts) {
		d, ok := docs[strings.ToUpper(name.Text())]
		if !ok || text.Kind() != resp.Map {
			return nil, fmt.Errorf("%.40q is in COMMAND DOCS but not in COMMAND INFO", name.Text())
		}
		d.Text = text
		docs[strings.ToUpper(name.Text())] = d
	}
	for name, d := range docs {
		if d.Text.Kind() != resp.Map {
			return nil, fmt.Errorf("%.40q is in COMMAND INFO but not in COMMAND DOCS", name)
		}
	}
	return docs, nil
}

// pairs yields the keys and values of a map.
func pairs(v resp.Value) func(yield func(key, value resp.Value) bool) {
	return func(yield func(key, value resp.Value) bool) {
		list := v.List()
		for i := 0; i+1 < len(list); i += 2 {
			if !yield(list[i], list[i+1]) {
				return
			}
		}
	}
}

// infoField returns an element of Info, or null.
func (d *Docs) infoField(i int) resp.Value {
	if list := d.Info.List(); i < len(list) {
		return list[i]
	}
	return resp.Value{}
}

// arity returns the number of arguments with the name, or the least number as a negative one; 0 if
// unknown.
func (d *Docs) arity() int64 { return d.infoField(infoArity).Int() }

// cacheable reports whether a client may cache the reply of the command: it only reads, or runs a script.
func (d *Docs) cacheable() bool {
	return strings.HasPrefix(d.infoField(infoName).Text(), "eval") ||
		slices.ContainsFunc(d.infoField(infoFlags).List(), func(flag resp.Value) bool { return flag.Text() == "readonly" })
}

// keysIn returns the keys among the arguments of a command, which do not include its name.
func (d *Docs) keysIn(args [][]byte) (keys [][]byte) {
	for _, place := range keyPlaces(d, len(args)+1) {
		keys = append(keys, args[place-1])
	}
	for _, spec := range d.infoField(infoKeySpecs).List() {
		if member(member(member(spec, "begin_search"), "spec"), "keyword").Text() == "STREAMS" {
			keys = append(keys, streamKeys(args)...)
		}
		if member(member(spec, "find_keys"), "type").Text() != "keynum" {
			continue
		}
		// As in ZUNION 2 a b, the keys follow their number.
		if at := int(member(member(member(spec, "begin_search"), "spec"), "index").Int()); 0 < at && at <= len(args) {
			count, _ := integer(args[at-1]) // the command refuses an invalid one
			keys = append(keys, args[at:][:max(0, min(count, int64(len(args)-at)))]...)
		}
	}
	return keys
}

// streamKeys returns the keys of XREAD: the first half of the arguments after STREAMS.
func streamKeys(args [][]byte) [][]byte {
	at := slices.IndexFunc(args, func(arg []byte) bool { return isWord(arg, "STREAMS") })
	if at < 0 {
		return nil
	}
	rest := args[at+1:]
	return rest[:len(rest)/2]
}

// field returns a field of Text.
func (d *Docs) field(name string) resp.Value { return member(d.Text, name) }

// member returns a value of a map, or null.
func member(of resp.Value, name string) resp.Value {
	for key, value := range pairs(of) {
		if key.Text() == name {
			return value
		}
	}
	return resp.Value{}
}

// subcommands returns the Docs of each subcommand, by its name in upper case.
func (d *Docs) subcommands() map[string]Docs {
	subs := make(map[string]Docs)
	for _, info := range d.infoField(infoSubcommands).List() {
		one := Docs{Info: info}
		subs[shortName(one.infoField(infoName).Text())] = one
	}
	for name, text := range pairs(d.field(subcommandsField)) {
		one := subs[shortName(name.Text())]
		one.Text = text
		subs[shortName(name.Text())] = one
	}
	return subs
}

// shortName returns the name of a subcommand such as client|id without its container, in upper
// case.
func shortName(full string) string {
	_, short, _ := strings.Cut(full, "|")
	return strings.ToUpper(short)
}

// withSubcommands returns the Docs with these subcommands instead of its own.
func (d Docs) withSubcommands(subcommands []Docs) Docs {
	var infos, texts []resp.Value
	for _, sub := range subcommands {
		infos = append(infos, sub.Info)
		texts = append(texts, sub.infoField(infoName), sub.Text)
	}
	info := append([]resp.Value(nil), d.Info.List()...)
	info[infoSubcommands] = resp.ArrayValue(infos...)
	var text []resp.Value
	for key, value := range pairs(d.Text) {
		if key.Text() != subcommandsField {
			text = append(text, key, value)
		}
	}
	text = append(text, resp.BulkValue(subcommandsField), resp.MapValue(texts...))
	return Docs{Info: resp.ArrayValue(info...), Text: resp.MapValue(text...)}
}

// subcommandsField is the field of COMMAND DOCS with the subcommands.
const subcommandsField = "subcommands"
