# StreamsGroupTargetAssignmentMember has the tasks that a member of a streams group is to get.
record group 21 StreamsGroupTargetAssignmentMember

key 0
  GroupId   string
  MemberId  string

value 0 flexible 0+
  ActiveTasks   []TaskIds
  StandbyTasks  []TaskIds
  WarmupTasks   []TaskIds
  struct TaskIds
    SubtopologyId  string
    Partitions     []partition
