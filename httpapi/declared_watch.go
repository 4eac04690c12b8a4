package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"reflect"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
)

// declaredWatch is the route of HandleWatch. It is immutable after declare.
type declaredWatch struct {
	table    *core.Table
	key, row reflect.Type
	after    uint64
	prepare  func(r *http.Request) (caller string, bounds []core.Bound, err error) // may be nil

	server *Server
	at     location
}

// declare gives the route its server and its pattern.
func (d *declaredWatch) declare(s *Server, pattern string) (err error) {
	d.server = s
	if d.at, err = parsePattern(pattern); err != nil {
		return err
	}
	switch {
	case d.at.method != http.MethodGet:
		return errors.New("a watch needs the method GET")
	case d.table == nil:
		return errors.New("the table is the zero Table: pass the result of quorate.NewTable")
	case d.prepare == nil && len(d.at.wildcards) > 0:
		return fmt.Errorf("no function reads the wildcard {%s}, so each request would get the whole table: pass one that returns bounds", d.at.wildcards[0])
	case !bridge.Service(s.config.Service).HasTable(d.table.Name()):
		return fmt.Errorf("service %s has no table %s: add it to its Define", s.config.Service.Name(), d.table.Name())
	}
	return nil
}

func (d *declaredWatch) location() location { return d.at }

// serve serves one request.
func (d *declaredWatch) serve(w http.ResponseWriter, r *http.Request) {
	s := d.server
	defer s.sendPanic(w, r)
	release, admitted := s.admitDeclared(w, r, false)
	if !admitted {
		return
	}
	defer release()
	var caller string
	var bounds []core.Bound
	var err error
	if d.prepare != nil {
		err = guarded(func() (err error) {
			caller, bounds, err = d.prepare(r)
			return err
		})
	}
	caller = cmp.Or(caller, quorate.CallerOf(r.Context()))
	if err = cmp.Or(err, checkCaller(caller)); err != nil {
		sendFailureTo(w, r, s.ownLoginFailure(err))
		return
	}
	ctx := acl.WithOrigin(quorate.WithCaller(r.Context(), caller), originOf(r, caller))
	stream := watchStream{w: w, r: r.WithContext(ctx), wrapperLog: s.wrappers, feeds: s.feeds}
	stream.bounds, stream.after, stream.ownParameters = bounds, d.after, d.prepare != nil
	stream.serve(s.config.Executor, d.table)
}
