package respapi_test

import (
	"context"
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/respapi"
)

func TestInfo_PeakMemory(t *testing.T) {
	_, address := mustServe(t, respapi.Config{})
	c := mustDial(t, address)
	c.send("INFO memory")
	want := regexp.MustCompile(`used_memory_peak:[1-9]\d*\r\nused_memory_peak_human:[\d.]+M\r\nused_memory_peak_perc:100.00%\r\n`)
	if got := c.read().Text(); !want.MatchString(got) {
		t.Errorf("the first INFO has\n%s", got)
	}
}

func TestInfo_Persistence_Backups(t *testing.T) {
	for backups, want := range map[string]string{
		`null`: "rdb_bgsave_in_progress:0 aof_enabled:1",
		`{"member":"n2","last":"1970-01-01T00:01:00Z","archived":"1970-01-01T00:02:00Z"}`: "rdb_last_save_time:60 rdb_last_bgsave_status:ok " +
			"backup_member:n2 backup_log_archived_time:120 backup_refused:0",
		`{"member":"n2\r\nrole:x","error":"it is taken","refused":true}`: "rdb_last_save_time:0 rdb_last_bgsave_status:err " +
			"backup_member:n2_role:x backup_log_archived_time:0 backup_refused:1",
		`{"error":"no member makes backups"}`: "rdb_last_bgsave_status:err backup_member: backup_log_archived_time:0",
	} {
		_, address := mustServe(t, respapi.Config{Status: func(context.Context) any { return json.RawMessage(`{"backups":` + backups + `}`) }})
		c := mustDial(t, address)
		c.send("INFO persistence")
		got := strings.NewReplacer(" ", "_", "\r\n", " ").Replace(c.read().Text())
		if !strings.Contains(got, want) {
			t.Errorf("with the backups %s INFO has\n%s\nwant %s", backups, got, want)
		}
	}
}

func TestInfo_CountsCachedScripts(t *testing.T) {
	_, address := mustServe(t, respapi.Config{Service: redis.Service, Table: redis.Table()})
	c := mustDial(t, address)
	for _, step := range [][2]string{{"SCRIPT FLUSH", "0"}, {"SCRIPT LOAD return", "1"}, {"EVAL return 0", "1"}, {"EVAL return(1) 0", "2"}, {"SCRIPT FLUSH", "0"}} {
		c.send(step[0])
		c.read()
		c.send("INFO memory")
		if info := c.read().Text(); !strings.Contains(info, "number_of_cached_scripts:"+step[1]+"\r\n") {
			t.Errorf("after %s, want %s scripts:\n%s", step[0], step[1], info)
		}
	}
}
