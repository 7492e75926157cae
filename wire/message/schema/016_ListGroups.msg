# ListGroups returns all groups that this broker coordinates.
#
# v4: filter by state (KIP-518). v5: filter by type (KIP-848).
#
# WithOffsetsIn is kraftgo's own. It names a topic, and lets the broker leave out groups without an offset there.
api 16 ListGroups 0-5 flexible 3+

request
  StatesFilter   []string  4+
  TypesFilter    []string  5+
  WithOffsetsIn  string    3+ tag 10001

response
  ThrottleTimeMs  int32    1+
  ErrorCode       error
  Groups          []Group
    GroupId       string
    ProtocolType  string
    GroupState    string  4+
    GroupType     string  5+
