package main

import (
	"context"
	"fmt"
	"sort"
	"strings"

	"cashe"
	pb "cashe/v1"
	"google.golang.org/protobuf/proto"
)

// watch keeps a copy of the keys that begin with "config:", and prints it whenever it has changed.
func watch(ctx context.Context, client *cashe.Client) error {
	config := map[string]string{}
	request := &pb.WatchRequest{Prefix: "config:", CurrentValues: proto.Bool(true)}
	return client.Watch(ctx, request, func(response *pb.WatchResponse) error {
		phase := response.GetPhase()
		if phase == pb.WatchPhase_WATCH_PHASE_BEGIN {
			config = map[string]string{}
		}
		for _, change := range response.Changes {
			if change.Kind == pb.ChangeKind_CHANGE_KIND_SET {
				config[change.Key] = string(change.Value)
			} else {
				delete(config, change.Key)
			}
		}
		// In the other phases, the copy is incomplete.
		isChange := phase == pb.WatchPhase_WATCH_PHASE_CHANGES && len(response.Changes) > 0
		if phase == pb.WatchPhase_WATCH_PHASE_COMPLETE || isChange {
			line := []string{"config"}
			for key, value := range config {
				line = append(line, key+"="+value)
			}
			sort.Strings(line)
			fmt.Println(strings.Join(line, " "))
		}
		return nil
	})
}
