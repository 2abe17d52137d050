package cashe

import (
	"context"
	"errors"
	"time"

	pb "cashe/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
)

const resumeDelay = 250 * time.Millisecond

// Watch passes each response of KV.Watch to handle, and continues on another node if the stream
// ends. It returns when the context ends, handle fails, or the cluster rejects the watch.
func (c *Client) Watch(
	ctx context.Context, request *pb.WatchRequest, handle func(*pb.WatchResponse) error,
) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	next := &pb.WatchRequest{}
	proto.Merge(next, request)
	positions := map[uint32]*pb.WatchPosition{}
	for _, position := range next.Positions {
		positions[position.Group] = position
	}
	for hasBegun := false; ; {
		isEstablished := false
		stream, err := c.KV.Watch(ctx, next)
		for err == nil {
			var response *pb.WatchResponse
			if response, err = stream.Recv(); err != nil {
				break
			}
			if next.GetCurrentValues() && response.Phase == nil {
				return errors.New("cashe: CurrentValues needs nodes of release 0.16.0 or later")
			}
			hasBegun, isEstablished = true, true
			for _, position := range response.Positions {
				positions[position.Group] = position
			}
			if err := handle(response); err != nil {
				return err
			}
		}
		// If an established watch has ended for a lasting reason, the next call is rejected.
		isNodeFull := hasBegun && asError(err).Code == codes.ResourceExhausted
		if !isEstablished && !isNodeFull && !asError(err).Temporary {
			return err
		}
		next.Positions = nil
		for _, position := range positions {
			next.Positions = append(next.Positions, position)
		}
		if !sleep(ctx, resumeDelay) {
			return ctx.Err()
		}
	}
}
