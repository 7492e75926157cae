# StreamsGroupCurrentMemberAssignment has the tasks that a member of a streams group owns, and those
# that it must still revoke. Only active tasks have AssignmentEpochs.
record group 22 StreamsGroupCurrentMemberAssignment

key 0
  GroupId   string
  MemberId  string

value 0 flexible 0+
  MemberEpoch                    int32
  PreviousMemberEpoch            int32
  State                          int8
  ActiveTasks                    []TaskIds
  StandbyTasks                   []TaskIds
  WarmupTasks                    []TaskIds
  ActiveTasksPendingRevocation   []TaskIds
  StandbyTasksPendingRevocation  []TaskIds
  WarmupTasksPendingRevocation   []TaskIds
  struct TaskIds
    SubtopologyId     string
    Partitions        []partition
    AssignmentEpochs  []int32?     tag 0
