# ShareMember is what a member of a share group has sent about itself, and what it was assigned.
record group 10001 ShareMember

key 0
  GroupId   string
  MemberId  string

value 0 flexible 0+
  RackId                string?
  ClientId              string
  ClientHost            string
  SubscribedTopicNames  []string
  Epoch                 int32
  PreviousEpoch         int32
  Assigned              []Assigned
    TopicId     topicId
    Partitions  []partition
