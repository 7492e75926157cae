# DescribeCluster returns the cluster id, the controller and the brokers (KIP-700).
#
# v1: brokers or controllers (KIP-919). v2: fenced brokers (KIP-1073).
#
# The tagged fields are kraftgo's own. If the request has WithHistory, History has the broker's figures
# of the last hour as JSON, and LargestLag names the group of the last lag in it. If it has WithNotes, Notes has the controller's notes about brokers as JSON.
# Registry has a request to the schema registry (method, a space, URL, a line feed, body), and its response
# (HTTP status, a space, body). The response has nothing else then. The same holds for Clients, which has a
# query for the broker's clients and its report, as JSON, and for CheckRecord, which has a record and why the
# validation of its topic would refuse it. It also holds for Schedules, which has names of topics and the counts
# of their timers, and for Timers, which has a query for the timers of a partition and a page of them.
api 60 DescribeCluster 0-2 flexible 0+

request
  IncludeClusterAuthorizedOperations  bool
  EndpointType                        int8  1+ = 1
  IncludeFencedBrokers                bool  2+
  WithHistory                         bool  0+ tag 10000
  WithNotes                           bool  0+ tag 10001
  Registry                            string  0+ tag 10002
  Clients                             string  0+ tag 10003
  CheckRecord                         string  0+ tag 10005
  Schedules                           string  0+ tag 10006
  Timers                              string  0+ tag 10007

response
  ThrottleTimeMs               int32
  ErrorCode                    error
  ErrorMessage                 string?
  EndpointType                 int8      1+ = 1
  ClusterId                    string
  ControllerId                 broker    = -1
  Brokers                      []Broker
    BrokerId  broker
    Host      string
    Port      int32
    Rack      string?
    IsFenced  bool     2+
  ClusterAuthorizedOperations  int32     = -2147483648
  History                      string    0+ tag 10000
  Notes                        string    0+ tag 10001
  Registry                     string    0+ tag 10002
  Clients                      string    0+ tag 10003
  LargestLag                   string    0+ tag 10004
  CheckRecord                  string    0+ tag 10005
  Schedules                    string    0+ tag 10006
  Timers                       string    0+ tag 10007
