package logtime

// appendRunsMax bounds the runs of entries whose time of append is kept until they are merged: 24
// bytes each are 96 KiB. A node that lags further waits until the leader reports the time, a second
// at most.
const appendRunsMax = 4096

// appends holds when the newest entries were appended to the log, oldest first.
type appends struct{ runs []appendRun }

// appendRun is entries that were appended together.
type appendRun struct {
	first, last uint64
	at          Boot
}

// add records appended entries. They replace those from first on, which raft has truncated.
func (a *appends) add(first, last uint64, at Boot) {
	for n := len(a.runs); n > 0 && a.runs[n-1].last >= first; n = len(a.runs) {
		if a.runs[n-1].first < first {
			a.runs[n-1].last = first - 1
			break
		}
		a.runs = a.runs[:n-1]
	}
	if len(a.runs) == appendRunsMax {
		a.runs = append(a.runs[:0], a.runs[appendRunsMax/2:]...)
	}
	a.runs = append(a.runs, appendRun{first, last, at})
}

// take returns when an entry was appended, and drops those before it.
func (a *appends) take(index uint64) (at Boot, known bool) {
	passed := 0
	for passed < len(a.runs) && a.runs[passed].last < index {
		passed++
	}
	if passed > 0 {
		a.runs = append(a.runs[:0], a.runs[passed:]...)
	}
	if len(a.runs) == 0 || a.runs[0].first > index {
		return 0, false
	}
	return a.runs[0].at, true
}
