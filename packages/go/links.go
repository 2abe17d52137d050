package cashe

import (
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
)

// A younger link is not replaced, so that an outage causes no flood of handshakes.
const linkAgeMin = time.Second

// link is a connection to one endpoint. Once replaced, it stays open until its last call ends.
type link struct {
	*grpc.ClientConn
	node   int
	opened time.Time
	calls  int
}

// links has a link to each endpoint. Calls use the current one, until one of them fails there.
type links struct {
	endpoints   []string
	dialOptions [][]grpc.DialOption

	mutex   sync.Mutex
	current int
	newest  []*link
	unended map[*link]bool
	closed  bool
}

// dial does not wait for the connection. The caller must have exclusive access.
func (l *links) dial(node int) error {
	conn, err := grpc.Dial("dns:///"+l.endpoints[node], l.dialOptions[node]...)
	if err != nil {
		return fmt.Errorf("cashe: %s: %w", l.endpoints[node], err)
	}
	l.newest[node] = &link{ClientConn: conn, node: node, opened: time.Now()}
	l.unended[l.newest[node]] = true
	return nil
}

// take returns the link for a call, which must release it.
func (l *links) take() *link {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.newest[l.current].calls++
	return l.newest[l.current]
}

func (l *links) release(used *link) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	used.calls--
	l.closeIfUnused(used)
}

func (l *links) closeIfUnused(used *link) {
	if used.calls == 0 && l.newest[used.node] != used {
		delete(l.unended, used)
		go used.Close()
	}
}

// leave moves on to the next endpoint, unless a concurrent call has already done so. It also
// replaces a link to a silent or unavailable node, because a proxy ties each connection to one
// node and answers the pings itself.
func (l *links) leave(used *link, failure *Error) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.closed || l.newest[used.node] != used {
		return
	}
	if l.current == used.node {
		l.current = (used.node + 1) % len(l.endpoints)
	}
	isStuck := failure.Code == codes.DeadlineExceeded ||
		failure.Code == codes.Unavailable && failure.Reason != ""
	if isStuck && time.Since(used.opened) >= linkAgeMin {
		// The same options have worked before. After an error, the old link stays in use.
		_ = l.dial(used.node)
		l.closeIfUnused(used)
	}
}

func (l *links) isClosed() bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.closed
}

func (l *links) close() {
	l.mutex.Lock()
	unended := l.unended
	l.closed, l.unended = true, nil
	l.mutex.Unlock()
	for one := range unended {
		// It fails only if the connection is already closed.
		_ = one.Close()
	}
}
