package dump

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// ImportRedis stores the keys of one database of the Redis server at a URL, from all masters if that server is in a
// cluster. It logs in with defaultPassword if the URL has no password. If the URL names no database, the keys of all
// databases but 0 are omissions.
//
// A failed call is a *StopError.
func (c Cluster) ImportRedis(ctx context.Context, from, defaultPassword string, options Options) (Report, error) {
	u, err := parseRedisURL(from, defaultPassword)
	if err != nil {
		return Report{}, err
	}
	r := &redisImport{importer: &importer{Cluster: c, Options: options, ctx: ctx}, url: u, keys: make(map[int]int64)}
	return r.finish(r.run())
}

// redisImport is one import from Redis.
type redisImport struct {
	*importer
	url redisURL
	// keys has the number of keys of each database, on all shards together. read counts those of the selected one.
	keys map[int]int64
	read int64
	// sketches counts the HyperLogLogs, of which firstSketch is one.
	sketches    int
	firstSketch Position
}

func (r *redisImport) run() error {
	conn, err := dialRedis(r.ctx, r.url, r.url.addr)
	if err != nil {
		return err
	}
	shards, err := conn.shards()
	conn.close()
	if err != nil {
		return err
	}
	keyspaces := make(map[string]keyspace) // of the shards that answer
	for _, s := range shards {
		k, err := r.survey(s)
		switch {
		case r.ctx.Err() != nil:
			return r.ctx.Err()
		case err != nil:
			r.Omit(Omission{Reason: fmt.Sprintf("%v: %v", s, err)})
		default:
			keyspaces[s.addr] = k
		}
	}
	r.reportDatabases(keyspaces)
	for _, s := range shards {
		if k, ok := keyspaces[s.addr]; ok {
			if err := r.copyShard(s, k); err != nil {
				return err
			}
		}
	}
	if r.sketches > 0 {
		r.warn("HyperLogLogs are stored as strings, since PFCOUNT and PFADD are not supported: %d, such as %v", r.sketches, r.firstSketch)
	}
	return nil
}

// survey returns the keyspace of a shard, and counts its keys.
func (r *redisImport) survey(s shard) (keyspace, error) {
	if s.addr == "" {
		return keyspace{}, fmt.Errorf("no master has these slots, according to %s", r.url.addr)
	}
	conn, err := dialRedis(r.ctx, r.url, s.addr)
	if err != nil {
		return keyspace{}, err
	}
	defer conn.close()
	k, err := conn.keyspace()
	for database, count := range k.keys {
		r.keys[database] += count
	}
	return k, err
}

// reportDatabases names the databases that are not copied.
func (r *redisImport) reportDatabases(keyspaces map[string]keyspace) {
	for _, database := range slices.Sorted(maps.Keys(r.keys)) {
		switch count := r.keys[database]; {
		case count == 0 || database == r.url.database:
		case r.url.namesDatabase:
			r.warn("database %d with %d keys is not a part of this import", database, count)
		default:
			r.Omit(Omission{Reason: fmt.Sprintf("database %d with %d keys: Quorate has only database 0; import %s with --key-prefix db%[1]d:",
				database, count, r.url.ofDatabase(database))})
		}
	}
	if r.url.database != 0 && r.KeyPrefix == "" {
		r.warn("the keys of database %d replace those of the same names in database 0, the only database in Quorate; --key-prefix keeps them apart", r.url.database)
	}
	if !r.url.namesDatabase && slices.ContainsFunc(slices.Collect(maps.Values(keyspaces)), func(k keyspace) bool { return !k.complete }) {
		r.warn("only database 0 is imported: the Redis server refuses INFO keyspace, so it is unknown whether other databases have keys")
	}
}

// copyShard stores all keys of a shard.
func (r *redisImport) copyShard(s shard, k keyspace) error {
	conn, err := dialRedis(r.ctx, r.url, s.addr)
	if err != nil {
		return err
	}
	defer conn.close()
	if err := (&redisKeys{redisImport: r, conn: conn, fieldsExpire: k.fieldsExpire}).copyAll(); err != nil || s.slots == nil {
		return err
	}
	kept, err := conn.hasKeptSlots(s)
	if err == nil && !kept {
		r.Omit(Omission{Reason: fmt.Sprintf("some of %v may be missing, because slots have moved during the import: import again after the resharding", s)})
	}
	return err
}
