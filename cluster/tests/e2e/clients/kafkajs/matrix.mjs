// Checks kafkajs against a broker whose num.partitions is 3.
//
// Arguments: DIRECTORY BOOTSTRAP RECORDS. kafkajs is installed in DIRECTORY. RECORDS is the number
// of records for the check of consumer groups. Every check prints one line of JSON. The exit code
// is 1 if a check fails.
//
// With the arguments DIRECTORY connect FILE..., it runs one check for each file. The check has the
// name of the file. The file has the client's options in JSON, among them brokers. The value of
// sasl.oauthBearerProvider is a token.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename } from 'node:path'

const [directory, bootstrap, count] = process.argv.slice(2)
const require = createRequire(directory + '/')
const kafkajs = require('kafkajs')
const { Kafka, CompressionTypes, CompressionCodecs, ConfigResourceTypes, logLevel } = kafkajs
CompressionCodecs[CompressionTypes.Snappy] = require('kafkajs-snappy')
const LZ4 = require('kafkajs-lz4')
CompressionCodecs[CompressionTypes.LZ4] = new LZ4().codec

const records = Number(count)
let kafka
let admin
let failed = false

async function connect(options) {
  kafka = new Kafka({ logLevel: logLevel.NOTHING, retry: { initialRetryTime: 50 }, ...options })
  admin = kafka.admin()
  await admin.connect()
}

async function check(name, run) {
  const start = Date.now()
  let ok = true
  let detail
  let timer
  try {
    const late = new Promise((_, reject) => { timer = setTimeout(() => reject(new Error('not done within 60 s')), 60000) })
    detail = await Promise.race([run(), late])
  } catch (e) {
    ok = false
    failed = true
    detail = String(e.stack).split('\n').slice(0, 4).join(' | ')
  }
  clearTimeout(timer)
  console.log(JSON.stringify({ check: name, ok, ms: Date.now() - start, detail: detail ?? '' }))
}

// want fails the check if ok is false. The text says what is wrong then.
function want(ok, problem) {
  if (!ok) throw new Error(problem)
}

const value = (topic, i) => `${topic}-${i}-${'x'.repeat(i % 97)}`
const message = (topic, i) => ({ key: `k${i}`, value: value(topic, i), headers: { n: `k${i}` } })

async function send(topic, from, to, compression, acks, idempotent) {
  const p = kafka.producer({ idempotent, maxInFlightRequests: 1 })
  await p.connect()
  for (let i = from; i < to;) {
    const messages = []
    for (const end = Math.min(to, i + 1000); i < end; i++) messages.push(message(topic, i))
    await p.send({ topic, messages, compression, acks })
  }
  await p.disconnect()
}

// ReceivedRecords checks that the records of a topic are consumed once and unchanged, and in order
// within each partition.
class ReceivedRecords {
  received = new Set()
  last = new Map()
  problem = null

  constructor(topic) {
    this.topic = topic
  }

  add(partition, m) {
    const i = Number(m.key.toString().slice(1))
    const where = `record ${i} at ${partition}/${m.offset}`
    let problem
    if (m.value.toString() !== value(this.topic, i)) problem = `${where} is ${m.value}`
    else if (m.headers.n?.toString() !== `k${i}`) problem = `${where} has headers ${JSON.stringify(m.headers)}`
    else if (this.received.has(i)) problem = `${where} was received again`
    else if ((this.last.get(partition) ?? -1) >= i) problem = `${where} came after record ${this.last.get(partition)}`
    this.problem ??= problem
    this.received.add(i)
    this.last.set(partition, i)
  }

  async wait(n) {
    while (this.received.size < n && !this.problem) await pause(2)
    want(!this.problem, this.problem)
    want(this.received.size === n, `received ${this.received.size} records, want ${n}`)
  }
}

const pause = ms => new Promise(resolve => setTimeout(resolve, ms))

// member starts a consumer of a group, which commits after each batch. If it consumes several
// topics, seen.of returns the ReceivedRecords of a topic.
async function member(groupId, seen, topics = [seen.topic]) {
  const c = kafka.consumer({ groupId, heartbeatInterval: 100, sessionTimeout: 6000, rebalanceTimeout: 6000, maxWaitTimeInMs: 50, metadataMaxAge: 500 })
  c.assigned = 0
  c.on(c.events.GROUP_JOIN, ({ payload }) => { c.assigned = Object.values(payload.memberAssignment).flat().length })
  await c.connect()
  await c.subscribe({ topics, fromBeginning: true })
  await c.run({
    eachBatchAutoResolve: true,
    eachBatch: async ({ batch }) => {
      for (const m of batch.messages) (seen.of?.(batch.topic) ?? seen).add(batch.partition, m)
    }
  })
  return c
}

// until waits until a condition holds, which the parameter what describes.
async function until(what, holds) {
  const end = Date.now() + 30000
  while (!holds()) {
    want(Date.now() < end, `timed out after 30 s, waiting until ${what}`)
    await pause(2)
  }
}

// commits reads a topic with a group, and closes the consumer several times. Each consumer must
// start at the last committed offset. The group has the name of the topic.
async function commits(topic) {
  await admin.createTopics({ waitForLeaders: true, topics: [{ topic, numPartitions: 1 }] })
  await send(topic, 0, 100, CompressionTypes.None, -1, false)
  const read = async (autoCommit, from, commit) => {
    const c = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 50 })
    await c.connect()
    await c.subscribe({ topics: [topic], fromBeginning: true })
    const offsets = []
    await c.run({ autoCommit, autoCommitInterval: 50, eachMessage: async ({ message: m }) => { offsets.push(Number(m.offset)) } })
    await until('the consumer has read to the end', () => offsets.length >= 100 - from)
    want(offsets[0] === from, `the consumer started at offset ${offsets[0]}, want the committed offset ${from}`)
    if (commit) await c.commitOffsets([{ topic, partition: 0, offset: commit, metadata: 'note' }])
    await c.disconnect()
  }
  await read(false, 0, '10')
  await read(false, 10, '20')
  await read(true, 20)
  const [{ partitions }] = await admin.fetchOffsets({ groupId: topic, topics: [topic] })
  want(partitions[0].offset === '100', `the automatically committed offset is ${JSON.stringify(partitions)}, want 100`)
}

if (bootstrap === 'connect') {
  for (const file of process.argv.slice(4)) {
    await check(basename(file), async () => {
      const options = JSON.parse(readFileSync(file, 'utf8'))
      const token = options.sasl?.oauthBearerProvider
      if (token) options.sasl.oauthBearerProvider = async () => ({ value: token })
      await connect(options)
      await commits(basename(file))
      await admin.disconnect()
    })
  }
  process.exit(failed ? 1 : 0)
}

await connect({ brokers: [bootstrap] })

await check('create, describe, configure, delete topics', async () => {
  await admin.createTopics({ waitForLeaders: true, topics: [{ topic: 'made', numPartitions: 5, configEntries: [{ name: 'retention.ms', value: '3600000' }] }, { topic: 'gone' }] })
  want(!(await admin.createTopics({ topics: [{ topic: 'made' }] })), 'an existing topic was created again')
  const { topics } = await admin.fetchTopicMetadata({ topics: ['made'] })
  want(topics[0].partitions.length === 5, JSON.stringify(topics))
  const resources = [{ type: ConfigResourceTypes.TOPIC, name: 'made', configNames: ['retention.ms'] }]
  const described = await admin.describeConfigs({ resources })
  want(described.resources[0].configEntries[0].configValue === '3600000', JSON.stringify(described))
  await admin.alterConfigs({ resources: [{ type: ConfigResourceTypes.TOPIC, name: 'made', configEntries: [{ name: 'retention.ms', value: '7200000' }] }] })
  want((await admin.describeConfigs({ resources })).resources[0].configEntries[0].configValue === '7200000', 'retention.ms was not altered')
  await admin.createPartitions({ topicPartitions: [{ topic: 'made', count: 7 }] })
  want((await admin.fetchTopicMetadata({ topics: ['made'] })).topics[0].partitions.length === 7, 'the topic does not have 7 partitions after two were added')
  await admin.deleteTopics({ topics: ['gone'] })
  want(!(await admin.listTopics()).includes('gone'), 'the deleted topic still exists')
  want((await admin.describeCluster()).brokers.length === 1, 'the cluster does not have exactly one broker')
})

for (const [codec, compression] of [['none', CompressionTypes.None], ['gzip', CompressionTypes.GZIP], ['snappy', CompressionTypes.Snappy], ['lz4', CompressionTypes.LZ4]]) {
  for (const [name, acks, idempotent] of [['0', 0, false], ['1', 1, false], ['all', -1, false], ['idempotent', -1, true]]) {
    await check(`produce ${codec} acks=${name}, consume`, async () => {
      const topic = `${codec}-${name}`
      await admin.createTopics({ waitForLeaders: true, topics: [{ topic, numPartitions: 3 }] })
      await send(topic, 0, 2000, compression, acks, idempotent)
      const seen = new ReceivedRecords(topic)
      const c = await member(`g-${topic}`, seen)
      await seen.wait(2000)
      await c.disconnect()
      return '2000 records'
    })
  }
}

await check('group: two members, one leaves, one joins', async () => {
  const topic = 'big'
  await admin.createTopics({ waitForLeaders: true, topics: [{ topic, numPartitions: 4 }] })
  const seen = new ReceivedRecords(topic)
  const [a, b] = await Promise.all([member('g', seen), member('g', seen)])
  await until('both members have 2 partitions', () => a.assigned === 2 && b.assigned === 2)
  await send(topic, 0, records / 2, CompressionTypes.GZIP, -1, true)
  await seen.wait(records / 2)
  await b.disconnect()
  await until('the remaining member has all 4 partitions', () => a.assigned === 4)
  const c = await member('g', seen)
  await until('the new member has 2 of the 4 partitions', () => a.assigned === 2 && c.assigned === 2)
  await send(topic, records / 2, records, CompressionTypes.GZIP, -1, true)
  await seen.wait(records)
  const { groups } = await admin.describeGroups(['g'])
  want(groups[0].state === 'Stable' && groups[0].members.length === 2, JSON.stringify(groups))
  await a.disconnect()
  await c.disconnect()
  const committed = await admin.fetchOffsets({ groupId: 'g', topics: [topic] })
  const sum = committed[0].partitions.reduce((n, p) => n + Number(p.offset), 0)
  want(sum === records, `the committed offsets have the sum ${sum}, want ${records}`)
  await admin.deleteGroups(['g'])
  want(!(await admin.listGroups()).groups.some(g => g.groupId === 'g'), 'the deleted group still exists')
  return `${records} records`
})

await check('regular expression', async () => {
  for (const topic of ['re-1', 're-2', 'other-re']) {
    await admin.createTopics({ waitForLeaders: true, topics: [{ topic }] })
    await send(topic, 0, 10, CompressionTypes.None, -1, false)
  }
  const topics = { 're-1': new ReceivedRecords('re-1'), 're-2': new ReceivedRecords('re-2'), 'other-re': new ReceivedRecords('other-re') }
  const c = await member('regex', { of: topic => topics[topic] }, [/^re-.*/])
  await topics['re-1'].wait(10)
  await topics['re-2'].wait(10)
  await c.disconnect()
  want(topics['other-re'].received.size === 0, 'other-re was consumed')
})

await check('seek, pause and resume', async () => {
  const topic = 'seek'
  await admin.createTopics({ waitForLeaders: true, topics: [{ topic, numPartitions: 1 }] })
  const p = kafka.producer()
  await p.connect()
  for (let i = 0; i < 1000;) {
    const messages = []
    for (const end = i + 50; i < end; i++) messages.push({ ...message(topic, i), partition: 0, timestamp: String(1600000000000 + 1000 * i) })
    await p.send({ topic, messages })
  }
  await p.disconnect()
  for (const [time, offset] of [[1600000333000, '333'], [1600000333001, '334'], [1600000000000, '0']]) {
    const found = await admin.fetchTopicOffsetsByTimestamp(topic, time)
    want(found[0].offset === offset, `the offset for time ${time} is ${JSON.stringify(found)}, want ${offset}`)
  }
  const ends = await admin.fetchTopicOffsets(topic)
  want(ends[0].low === '0' && ends[0].high === '1000', `the start and end offsets are ${JSON.stringify(ends)}, want 0 and 1000`)
  const c = kafka.consumer({ groupId: 'seek', maxWaitTimeInMs: 50 })
  await c.connect()
  await c.subscribe({ topics: [topic], fromBeginning: true })
  let offsets = []
  await c.run({ eachMessage: async ({ message: m }) => { offsets.push(Number(m.offset)) } })
  await until('all records are read', () => offsets.length >= 1000)
  offsets = []
  c.pause([{ topic }])
  c.seek({ topic, partition: 0, offset: '517' })
  await pause(300)
  want(offsets.length === 0, 'got a record while the topic was paused')
  c.resume([{ topic }])
  await until('the records from offset 517 on are read', () => offsets.length >= 1000 - 517)
  want(offsets[0] === 517, `the first record after a seek to 517 has offset ${offsets[0]}`)
  await c.disconnect()
  await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '100' }] })
  want((await admin.fetchTopicOffsets(topic))[0].low === '100', 'after the deletion of the records below offset 100, the start offset is not 100')
})

await check('commit and restart', () => commits('commits'))

await admin.disconnect()
process.exit(failed ? 1 : 0)
