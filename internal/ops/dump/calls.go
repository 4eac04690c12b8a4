package dump

import (
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// echoedBytesMax is the longest string that is stored with PUT. Its reply is the value, which the cluster then keeps
// twice: as the key, and in the limited space for cached replies. MPUT returns a number.
const echoedBytesMax = 1 << 10

// callsOf returns the calls that store a part. Each fits the limits of a call. Its error is a *keyError.
func (im *importer) callsOf(p part) (calls []queued, err error) {
	if err := (kv.Get{Key: kv.Key(p.key)}).Validate(); err != nil {
		return nil, keyErrorf("%v", err)
	}
	if p.typ == kv.TypeString {
		return im.callsOfString(p)
	}
	for piece := range p.split() {
		some, err := im.parse(piece.line())
		if isTooLarge(err) { // a transaction repeats the key, so a single element may fit only without one
			some, err = im.parse(piece.steps()...)
		}
		if isTooLarge(err) {
			return nil, keyErrorf("an element of the %s is too large: %v", p.typ, err)
		}
		if err != nil {
			return nil, keyErrorf("the service cannot store a %s: %v", p.typ, err)
		}
		some[0].elements = len(piece.elements) / widthOf(p.typ)
		calls = append(calls, some...)
	}
	return calls, nil
}

func (im *importer) callsOfString(p part) ([]queued, error) {
	text := p.value.Text()
	if len(text) > im.sizeLimit() {
		return nil, im.stringTooLong(int64(len(text)))
	}
	calls, err := im.parse(im.put(p))
	if isTooLarge(err) { // a string may be as long as all arguments of a call together
		half := len(text) / 2
		p.value = values.Bytes(text[:half])
		first := im.put(p)
		p.continues = true
		rest := step{"append", `{"key":` + quote(p.key) + `,"value":` + quote(text[half:]) + "}"}
		calls, err = im.parse(first, transaction(p.condition(), rest))
	}
	if err != nil {
		return nil, keyErrorf("%v", err)
	}
	return calls, nil
}

func (c Cluster) sizeLimit() int { return c.Executor.Service().SizeLimit() }

func (c Cluster) stringTooLong(length int64) *keyError {
	return keyErrorf("a string of %d bytes is over the limit of %d%s", length, c.sizeLimit(), core.SizeAdviceFor(c.sizeLimit()))
}

// put returns the call that stores a string.
func (im *importer) put(p part) step {
	if len(p.value.Text()) <= echoedBytesMax || !im.canUseMPut(p.key) {
		return p.line()
	}
	if !p.expiry.isSet() {
		return mput(p)
	}
	return transaction("", mput(p), p.expire())
}

func mput(p part) step {
	return step{"mput", `{"pairs":[` + quote(p.key) + "," + jsonOf(p.value) + "]}"}
}

// canUseMPut reports whether the user may call MPUT and EXPIRE: the right to call PUT is enough for an import. It
// asks once, with a transaction whose last step always fails with a conflict, and undoes the others.
func (im *importer) canUseMPut(key string) bool {
	if im.mayUseMPut == nil {
		const hour = 3_600_000
		p := part{key: key, value: values.Int(0), expiry: expiryAfter(hour)}
		call, err := im.call(transaction("", mput(p), p.expire(), step{"put", `{"key":` + quote(key) + `,"value":0,"nx":true}`}))
		im.mayUseMPut = new(err == nil && quorate.CodeOf(im.execute(im.ctx, call)[0].Err) == quorate.CodeConflict)
	}
	return *im.mayUseMPut
}

// parse returns a call for each step.
func (im *importer) parse(steps ...step) (calls []queued, err error) {
	calls = slices.Grow(calls, len(steps))
	for _, s := range steps {
		call, err := im.call(s)
		if err != nil {
			return nil, err
		}
		calls = append(calls, queued{call: call, bytes: len(s.args)})
	}
	return calls, nil
}

func isTooLarge(err error) bool { return err != nil && quorate.CodeOf(err) == quorate.CodeTooLarge }
