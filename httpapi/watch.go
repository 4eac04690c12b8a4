package httpapi

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/core/watchstep"
	"github.com/quorate/quorate/internal/redis/multidb"
	"github.com/quorate/quorate/internal/sys/httpserver"
	"github.com/quorate/quorate/internal/sys/stopsignal"
)

// ServeWatch answers a request with the rows and changes of a table, as the built-in route of a watch does, until
// the context of the request ends or the server stops. The client gets only the keys within the bounds, and writes to other keys
// cost the request nothing. show, if not nil, further selects keys, for a rule that bounds cannot express; it sees each write within
// the bounds.
//
// Each quorate.Changes is one JSON object: a server-sent event with the revision as its id if the client
// accepts text/event-stream, and otherwise a line.
//
//	{"revision":17,"rows":[{"key":"a","row":5},{"key":"b","row":null,"deleted":true}]}
//
// The request may have the parameters after (a revision, or now; the header Last-Event-ID overrides it), prefix (of
// keys that are strings, within the bounds) and follow=false, which ends the response once it has caught up. An error that occurs
// after the first object is sent as the last object, in an event of type error. For a client that accepts
// events, a temporary error is sent that way even before the first object, so that an EventSource reconnects.
//
// A response that follows changes must be flushed. If a middleware has wrapped w in a type with neither Unwrap nor Flush, the
// request fails with the status 500, and the default logger of package slog names that type.
func ServeWatch[K, V any](w http.ResponseWriter, r *http.Request, on quorate.Executor, table quorate.Table[K, V], show func(K) bool, bounds ...quorate.Bound[K]) {
	stream := watchStream{w: w, r: r, ownParameters: true, feeds: nodeinfo.FindFeeds(on), bounds: bridge.Bounds(bounds)}
	stream.wrapperLog = wrapperLog{slog.Default(), &namedInDefaultLog}
	if show != nil {
		stream.showKey = func(key any) bool { return show(*key.(*K)) }
	}
	stream.serve(on, bridge.Table(table))
}

// addWatches adds the routes of the tables that the service publishes. Other routes keep their paths.
func (s *Server) addWatches(mux *http.ServeMux) {
	for _, published := range bridge.Watches(s.config.Service) {
		for database := range multidb.DatabasesOf(s.config.Service) {
			op, ok := bridge.OperationIn(s.config.Service, published.Name(), database)
			if !ok {
				continue
			}
			suffix := "@" + strconv.Itoa(database)
			if database == 0 {
				s.addWatch(mux, op, "")
			}
			if database != 0 || bridge.Operation(op).Info().WatchedTable == acl.KeyTable {
				s.addWatch(mux, op, suffix)
			}
		}
	}
}

// addWatch adds the routes of a watch, each with a suffix.
func (s *Server) addWatch(mux *http.ServeMux, op *quorate.Operation, suffix string) {
	handler := untilShutdown(s.closing, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		stream := watchStream{w: w, r: r, wrapperLog: s.wrappers, feeds: s.feeds}
		stream.serve(s.config.Executor, bridge.Operation(op).Watched())
	}))
	for _, path := range []string{watchPath(op), strings.ToLower(watchPath(op)), pathOf(op)} {
		if _, taken := mux.Handler(&http.Request{Method: http.MethodGet, URL: &url.URL{Path: path + suffix}}); taken == otherRoutes {
			mux.Handle("GET "+path+suffix, s.sameOrigin(handler))
		}
	}
}

func watchPath(op *quorate.Operation) string { return "/v1/" + op.Name() }

// watchStream is the response to one request for a watch.
type watchStream struct {
	w http.ResponseWriter
	r *http.Request
	wrapperLog
	feeds *nodeinfo.Feeds
	// bounds limits the keys, whatever the request asks for.
	bounds []core.Bound
	// after is where the watch begins unless the request says so: 0 for all rows, or quorate.FromNow.
	after uint64
	// showKey is as in watchstep.JSONWatch.
	showKey func(key any) bool
	// ownParameters is true if the application's code has seen the request, and may have read further query parameters.
	ownParameters bool
	events        bool // the client accepts server-sent events
	endless       bool // only an error ends the response
	begun         bool // the header has been sent
}

func (s *watchStream) serve(on quorate.Executor, table *core.Table) {
	watch := watchstep.JSONWatch{After: s.after, ShowKey: s.showKey}
	r := s.r
	if err := readWatch(r, &watch, s.ownParameters); err != nil {
		s.fail(err)
		return
	}
	s.events = acceptsEvents(r)
	s.endless = watch.Follow && r.Method != http.MethodHead
	if wrapper := httpserver.Unflushable(s.w); s.endless && wrapper != nil {
		s.cannotFlush(r, wrapper)
		s.fail(errUnflushable)
		return
	}
	// The node ends the watch when a stop begins, but a Go client as the Executor does not.
	ctx, cancel := stopsignal.Until(r.Context())
	defer cancel()
	if limit := s.extendDeadlines(s.w, r, responseTimeout); limit > 0 {
		defer time.AfterFunc(limit, cancel).Stop()
	}
	defer hurryAfter(ctx, s.w)()
	memory := s.feeds.Memory.Account(cmp.Or(quorate.CallerOf(r.Context()), share.Host(r.RemoteAddr)))
	steps := &watchSteps{Executor: on, origin: acl.OriginOf(r.Context()), memory: memory, turns: s.feeds.Turns}
	defer memory.Close()
	defer steps.release()
	var refused error
	err := table.WatchJSON(ctx, bridge.Executor(steps), watch, func(changes watchstep.JSONChanges) bool {
		text := s.appendChanges(nil, &changes)
		if !steps.holdText(text) {
			refused = callreply.ErrNoMemory
			return false
		}
		return s.write(text) && r.Method != http.MethodHead
	}, s.bounds...)
	steps.release() // the client may be slow to take the error
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		err = quorate.Errorf(quorate.CodeUnavailable, "the server has ended the watch: resume it after the last revision")
	}
	if err = errors.Join(err, refused); err != nil {
		s.fail(err)
	}
}

// lastWriteMax is how long a client has to read a page once its watch has ended.
const lastWriteMax = time.Second

// hurryAfter shortens the write that is under way when ctx ends, so that a client which does not read cannot delay a stop. The
// handler must call stop before it returns.
func hurryAfter(ctx context.Context, w http.ResponseWriter) (stop func()) {
	hurried := make(chan struct{})
	cancel := context.AfterFunc(ctx, func() {
		defer close(hurried)
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(lastWriteMax)) // a server of the user's own may have no deadlines
	})
	return func() {
		if !cancel() {
			<-hurried
		}
	}
}

var errUnflushable = quorate.Errorf(quorate.CodeInternal, "this server cannot send a feed, because a middleware keeps it from flushing; see its log")

// readWatch sets what a request asks for.
func readWatch(r *http.Request, watch *watchstep.JSONWatch, ownParameters bool) error {
	given, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return quorate.Errorf(quorate.CodeInvalid, "the query parameters are malformed")
	}
	if id := r.Header.Get(lastEventID); id != "" {
		given.Set("after", id)
	}
	watch.Follow = true
	for _, name := range slices.Sorted(maps.Keys(given)) {
		switch text := given.Get(name); name {
		case "after":
			if watch.After, err = watchstep.ParseAfter(text); err != nil {
				return quorate.Errorf(quorate.CodeInvalid, "parameter after is %.40q, not a revision or now", text)
			}
		case "follow":
			if watch.Follow, err = strconv.ParseBool(text); err != nil {
				return quorate.Errorf(quorate.CodeInvalid, "parameter follow is %.40q, not true or false", text)
			}
		case "prefix":
			watch.Prefix = text
		default:
			if !ownParameters {
				return quorate.Errorf(quorate.CodeInvalid, "there is no parameter %.40q: a watch has after, prefix and follow", name)
			}
		}
	}
	return nil
}

func (s *watchStream) appendChanges(dst []byte, changes *watchstep.JSONChanges) []byte {
	if !s.events {
		return append(changes.AppendJSON(dst), '\n')
	}
	// The id of an incomplete listing is 0, so that a browser which loses the connection begins again.
	dst = strconv.AppendUint(append(dst, "id: "...), changes.Revision, 10)
	return append(changes.AppendJSON(append(dst, "\ndata: "...)), "\n\n"...)
}

// write sends some text, and reports whether the client is still there. It must take each piece within
// responseTimeout.
func (s *watchStream) write(text []byte) bool {
	if !s.begun {
		s.begun = true
		if s.endless && s.r.ProtoMajor == 1 {
			s.w.Header().Set("Connection", "close") // so that the client resumes on a node that serves
		}
		if s.events {
			httpserver.BeginStream(s.w, eventStream)
		} else {
			httpserver.BeginStream(s.w, "application/x-ndjson")
		}
	}
	if _, err := (extendingWriter{s.w}).Write(text); err != nil {
		return false
	}
	if !s.endless && httpserver.Unflushable(s.w) != nil {
		return true // the end of the response delivers the text
	}
	err := http.NewResponseController(s.w).Flush()
	if !errors.Is(err, http.ErrNotSupported) {
		return err == nil
	}
	// A wrapper has a method to flush, but says only now that it cannot.
	if s.endless {
		s.cannotFlush(s.r, s.w)
	}
	return !s.endless
}

func (s *watchStream) fail(err error) {
	f := failureOf(s.log, err).repeatable()
	f.err.OutcomeUnknown, f.effect = false, false // a watch changes nothing
	switch {
	case !s.begun:
		sendFailureTo(s.w, s.r, f)
	case s.events:
		s.write(f.appendEvent(nil))
	default:
		s.write(f.append(nil))
	}
}
