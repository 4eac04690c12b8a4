package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/shape"
)

// This file keeps the texts of scripts out of forwarded calls. A script of a job queue has tens of kilobytes, and the rest of
// its call a few hundred bytes.
//
// The follower empties each argument that is a script, and names the script instead. The leader puts the texts from its own
// cache back before it looks at the calls. So everything else, such as the fingerprint of a call with an id, sees the same
// call as on the follower. If the leader lacks a script, it executes nothing and says so, and the request is sent again with
// that text. Neither node keeps anything about the other that a restart or an election could make wrong.
//
// A request of MethodExecuteScripts is a request of MethodExecuteTraced with scripts after its shapes. Numbers are uvarints:
//
//	┌───────┬──────────┬──────────┬───────┬──────┬──────────┬───┬───
//	│ count │ name     │ text     │ uses  │ call │ argument │ … │ the next script …
//	│       │ len, …   │ len, …   │ count │      │          │   │
//	└───────┴──────────┴──────────┴───────┴──────┴──────────┴───┴───
//
// A text that is left out has the length 0. The reply to a request with unknown scripts is the byte 0, with which no encoded
// replies begin, and then one byte for each script: 1 if the leader lacks it.

// namedScriptBytesMin is the length from which a script is named. A shorter text is hardly longer than its name.
const namedScriptBytesMin = 64

// namedScript is a script in a request.
type namedScript struct {
	name string
	text []byte
	uses []argumentPosition
	// lacked is true once the leader has asked for the text.
	lacked bool
}

// argumentPosition locates an argument among the calls of a request.
type argumentPosition struct{ call, argument int }

// scriptCacheOf returns the cache of the operation that runs scripts, or nil if the service has none.
func scriptCacheOf(service *quorate.Service) core.ScriptCache {
	for _, op := range bridge.Service(service).Operations() {
		if cache := op.Info().Scripts; cache != nil {
			return cache
		}
	}
	return nil
}

// findScripts returns the scripts in calls and in their transactions.
func (r *router) findScripts(calls []quorate.Call) (scripts []namedScript) {
	if r.scripts == nil {
		return nil
	}
	service := bridge.Service(r.service)
	var byName map[string]int
	note := func(op *core.Operation, text []byte, use argumentPosition) {
		if !op.RunsScripts() || len(text) < namedScriptBytesMin {
			return
		}
		name, known := r.scripts.Name(text)
		if !known {
			return // it does not compile, or has just left the cache
		}
		if byName == nil {
			byName = make(map[string]int)
		}
		i, seen := byName[name]
		if !seen {
			i = len(scripts)
			byName[name] = i
			scripts = append(scripts, namedScript{name: name, text: text})
		}
		scripts[i].uses = append(scripts[i].uses, use)
	}
	for i := range calls {
		list := bridge.Raw(&calls[i]).Args
		if calls[i].Name == args.TxnName {
			txn, _ := args.DecodeTxn(list) // this node has checked it
			for position, nested := range txn.FirstArguments() {
				note(service.Qualified(nested.Name), list[position], argumentPosition{i, position})
			}
		} else if len(list) > 0 {
			note(service.Lookup(calls[i].Name, bridge.Call(&calls[i])), list[0], argumentPosition{i, 0})
		}
	}
	return scripts
}

// withoutScripts returns a copy of calls in which the scripts are empty.
func withoutScripts(calls []quorate.Call, scripts []namedScript) []quorate.Call {
	calls = slices.Clone(calls)
	for i := range calls {
		raw := bridge.Raw(&calls[i])
		raw.Args = slices.Clone(raw.Args)
	}
	for _, script := range scripts {
		for _, use := range script.uses {
			bridge.Raw(&calls[use.call]).Args[use.argument] = []byte{}
		}
	}
	return calls
}

// postCalls sends calls to the leader, with names instead of their scripts if possible, and returns its answer.
func (r *router) postCalls(ctx context.Context, request forwardRequest, calls []quorate.Call) ([]byte, error) {
	scripts := r.findScripts(calls)
	term := r.group.Term.Index()
	if len(scripts) > 0 && r.termOfOlderLeader.Load() != term {
		answer, err := r.postNamed(ctx, request, calls, scripts)
		if _, refused := errors.AsType[*transport.RemoteError](err); !refused {
			return answer, err
		}
		// Mixed(v0.7.0): that release does not serve the method. In any release, the error of a whole request means that
		// nothing was executed, so it is safe to send the calls again.
		r.termOfOlderLeader.Store(term)
	}
	if r.termOfOlderLeader.Load() == term && calls[0].Name == args.TxnName && args.HasRepeats(bridge.Raw(&calls[0]).Args) && len(calls) == 1 {
		// Mixed(v0.7.0): that release cannot decode this transaction. With its own shapes it would call it invalid. With any
		// other shapes it takes it for a call of a newer release, and hands the leadership to a voter that knows it.
		request.shapes = shape.Untold
	}
	return r.post(ctx, request, calls, nil)
}

// postNamed sends a request of MethodExecuteScripts until it has each text that the leader lacks.
func (r *router) postNamed(ctx context.Context, request forwardRequest, calls []quorate.Call, scripts []namedScript) ([]byte, error) {
	calls = withoutScripts(calls, scripts)
	for {
		answer, err := r.post(ctx, request, calls, scripts)
		if err != nil || len(answer) != 1+len(scripts) || answer[0] != 0 {
			return answer, err
		}
		// The leader has executed nothing. Each round adds a text, so the loop ends.
		added := false
		for i, lacked := range answer[1:] {
			if lacked == 1 && !scripts[i].lacked {
				scripts[i].lacked = true
				added = true
			}
		}
		if !added {
			return nil, errors.New("the leader asks for a script that it was sent")
		}
	}
}

// appendScripts appends the scripts of a request.
func appendScripts(dst []byte, scripts []namedScript) []byte {
	appendNumber := func(n int) { dst = binary.AppendUvarint(dst, uint64(n)) }
	appendNumber(len(scripts))
	for _, script := range scripts {
		appendNumber(len(script.name))
		dst = append(dst, script.name...)
		var text []byte
		if script.lacked {
			text = script.text
		}
		appendNumber(len(text))
		dst = append(dst, text...)
		appendNumber(len(script.uses))
		for _, use := range script.uses {
			appendNumber(use.call)
			appendNumber(use.argument)
		}
	}
	return dst
}

var errScriptsDamaged = errors.New("the scripts of the calls are damaged")

// readScripts decodes what appendScripts has encoded, and returns the bytes after it.
func readScripts(body []byte) (scripts []namedScript, rest []byte, err error) {
	// No valid number exceeds the length of the request: each call and each argument has at least one byte.
	limit := uint64(len(body))
	number := func() int {
		n, size := binary.Uvarint(body)
		if size <= 0 || n > limit {
			err = errScriptsDamaged
			return 0
		}
		body = body[size:]
		return int(n)
	}
	field := func() (data []byte) {
		if n := number(); n > len(body) {
			err = errScriptsDamaged
		} else {
			data, body = body[:n:n], body[n:]
		}
		return data
	}
	for count := number(); len(scripts) < count && err == nil; {
		script := namedScript{name: string(field())}
		script.text = field()
		for uses := number(); len(script.uses) < uses && err == nil; {
			call := number()
			script.uses = append(script.uses, argumentPosition{call, number()})
		}
		scripts = append(scripts, script)
	}
	return scripts, body, err
}

// serveExecuteScripts serves the calls that another node has forwarded without their scripts.
func (s *server) serveExecuteScripts(_ context.Context, from transport.Member, body []byte, reply func([]byte, error)) {
	sent, body, err := s.shapes.read(body)
	if errors.Is(err, errShapesMissing) {
		reply(nil, nil)
		return
	}
	var scripts []namedScript
	if err == nil {
		scripts, body, err = readScripts(body)
	}
	if err != nil {
		reply(nil, err)
		return
	}
	// From here on the request holds the texts, so it does not matter if the cache drops them.
	lacked := make([]byte, 1+len(scripts))
	for i := range scripts {
		script := &scripts[i]
		if len(script.text) == 0 && s.scripts != nil {
			script.text = s.scripts.Text(script.name)
		}
		if len(script.text) == 0 {
			lacked[1+i] = 1
		}
	}
	if slices.Contains(lacked, 1) {
		reply(lacked, nil)
		return
	}
	s.serveCalls(from, sent, scripts, body, reply)
}

// restoreScripts puts the texts of scripts back into calls.
func restoreScripts(calls []quorate.Call, scripts []namedScript) error {
	for _, script := range scripts {
		for _, use := range script.uses {
			if use.call >= len(calls) || use.argument >= len(bridge.Raw(&calls[use.call]).Args) {
				return errScriptsDamaged
			}
			bridge.Raw(&calls[use.call]).Args[use.argument] = script.text
		}
	}
	return nil
}
