package quorate_test

import (
	"context"
	"fmt"

	"github.com/quorate/quorate"
)

// postKey orders posts by channel, and within a channel by number.
type postKey struct {
	Channel string
	Number  int64
}

var (
	posts = quorate.NewTable[postKey, string]("posts")
	last  = quorate.NewCounters[string]("posts.last")
)

// Post posts a text in a channel.
type Post struct{ Channel, Text string }

// Apply implements quorate.Command.
func (p Post) Apply(tx *quorate.Tx) (int64, error) {
	number := last.Add(tx, p.Channel, 1)
	posts.Put(tx, postKey{p.Channel, number}, p.Text)
	return number, nil
}

// Page returns up to Count posts of a channel that follow the number After.
type Page struct {
	Channel string
	After   int64
	Count   int
}

// Posts is a page of a channel. Next is the value to pass as After for the next page.
type Posts struct {
	Texts []string
	Next  int64
}

// Read implements quorate.Query.
func (p Page) Read(view *quorate.View) (page Posts, err error) {
	inChannel := quorate.PrefixFields(postKey{Channel: p.Channel}, 1)
	for key, text := range posts.Range(view, inChannel, quorate.After(postKey{p.Channel, p.After})) {
		if len(page.Texts) == p.Count {
			break
		}
		page.Texts = append(page.Texts, text)
		page.Next = key.Number
	}
	return page, nil
}

// A page ends when the loop stops, and the next page begins after its last key.
func ExampleTable_Range() {
	service := quorate.Define("chat", posts, last,
		quorate.Write[Post]("POST", "Post a text in a channel."),
		quorate.Read[Page]("PAGE", "Return a page of the posts in a channel."))
	on := open(service) // in a program, a node or a client
	ctx := context.Background()

	for _, text := range []string{"hello", "who is there?", "me"} {
		_, _ = quorate.Do(ctx, on, Post{Channel: "lobby", Text: text})
		_, _ = quorate.Do(ctx, on, Post{Channel: "lobby 2", Text: "(no one)"})
	}
	page, err := quorate.Ask(ctx, on, Page{Channel: "lobby", Count: 2})
	fmt.Printf("%q %v\n", page.Texts, err)
	page, err = quorate.Ask(ctx, on, Page{Channel: "lobby", After: page.Next, Count: 2})
	fmt.Printf("%q %v\n", page.Texts, err)
	// Output:
	// ["hello" "who is there?"] <nil>
	// ["me"] <nil>
}
