package transport

// A notice is a call that needs no answer, and may be lost. It has the frame of a call, so a release that does not know its
// method answers with a failure, which the sender ignores.

// NoticeHandler receives a notice on the goroutine that reads the connection, and must not block.
type NoticeHandler func(from Member, body []byte)

// HandleNotice is Handle for a method that is sent with Notify.
func (t *Transport) HandleNotice(class Class, method Method, h NoticeHandler) {
	class.mustCarryCalls()
	t.mustBeUnregistered(method)
	t.handlers.calls[method] = callHandler{class: class, notice: h}
}

// Notify sends a short notice after the earlier frames of its class, if that connection is up. It neither dials nor waits.
func (t *Transport) Notify(to Member, class Class, method Method, body []byte) {
	if o := t.established(route{to, class}); o != nil {
		_, _ = o.queue(frame{method: method, body: body}, nil) // a notice may be lost
	}
}
