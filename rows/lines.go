package rows

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/rowtool/bulk"
	"github.com/quorate/quorate/internal/text/textfile"
)

// eachLine calls visit with each line of an export but its header.
func eachLine(from io.Reader, visit func(table string, line []byte) error) error {
	records := textfile.NewRecords(from, bulk.LineBytesMax)
	for {
		line, err := records.Next()
		if err == io.EOF {
			return nil
		}
		if coded, ok := errors.AsType[*quorate.Error](err); ok {
			return coded
		}
		if err != nil {
			return invalid("read the output of backup rows", err)
		}
		var head struct {
			Table         string
			Revision, Key json.RawMessage
		}
		switch err = json.Unmarshal(line, &head); {
		case err != nil:
		case head.Table != "":
			err = visit(head.Table, line)
		case head.Revision == nil || head.Key != nil:
			err = errors.New("it has no table, so it is not from backup rows; the output of export is for import")
		}
		if err != nil {
			return invalid(fmt.Sprint("line ", records.Line()), err)
		}
	}
}

// decodeLine decodes an exported line, in which no version means the first.
func decodeLine(service *quorate.Service, line []byte) (core.Row, error) {
	row, err := rowtool.DecodeLine(bridge.Service(service), line, 1)
	if err == nil && row.Stored == nil {
		err = errors.New("the row is missing")
	}
	return row, err
}

// Select copies the lines that Restore needs for one row from the output of node.ExportRows, or the lines for a whole table if
// the key is nil. They include the elements of large collections. If there is no such row, the error has quorate.CodeNotFound.
func Select(service *quorate.Service, key Key, from io.Reader, to io.Writer) error {
	wanted := func(stateKey []byte) bool { return bytes.HasPrefix(stateKey, []byte(key.Table+"\x00")) }
	if key.Key != nil {
		at, err := decode(service, key, Change{}, 0)
		if err != nil {
			return err
		}
		wanted = func(stateKey []byte) bool { return bytes.Equal(stateKey, at.Key) }
	}
	service = bridge.WithSizeLimit(service, quorate.SizeLimitMax) // the node applies its own limit
	groups, found := make(map[uint64]bool), false
	err := eachLine(from, func(table string, line []byte) error {
		row, err := decodeLine(service, line)
		if err != nil && (wanted(row.Key) || table == key.Table && row.Key == nil) {
			return err
		}
		var group uint64
		var owner []byte
		if err == nil { // a damaged row must not prevent the restore of another
			group, owner = partOf(service, row)
		}
		switch {
		case wanted(row.Key):
			found = true
		case wanted(owner):
			groups[group] = true
		case !groups[group]:
			return nil
		}
		_, err = fmt.Fprintf(to, "%s\n", line)
		return err
	})
	if err == nil && !found {
		return quorate.Errorf(quorate.CodeNotFound, "the input has no such row of table %.64q", key.Table)
	}
	return err
}

// partOf is RecordRestorer.PartOf for any service.
func partOf(service *quorate.Service, row core.Row) (group uint64, owner []byte) {
	if !row.Indirect {
		return 0, nil
	}
	if restorers := bridge.Extensions[extension.RecordRestorer](service); len(restorers) > 0 {
		return restorers[0].PartOf(row)
	}
	return 0, nil
}

// groupOf is RecordRestorer.GroupOf for any row.
func groupOf(service *quorate.Service, row core.Row) uint64 {
	if !row.Record {
		return 0
	}
	if restorers := bridge.Extensions[extension.RecordRestorer](service); len(restorers) > 0 {
		return restorers[0].GroupOf(row)
	}
	return 0
}

// openRecord returns nil unless the row is a record of package kv.
func openRecord(service *quorate.Service, row core.Row, parts map[string][]byte) (extension.Record, error) {
	if !row.Record {
		return nil, nil
	}
	restorers := bridge.Extensions[extension.RecordRestorer](service)
	if len(restorers) == 0 {
		return nil, nil
	}
	record, err := restorers[0].Open(row, parts)
	if err != nil {
		return nil, invalid(rowtool.NameRow(bridge.Service(service), row), err)
	}
	return record, nil
}
