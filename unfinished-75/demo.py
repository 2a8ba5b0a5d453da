import sys,json,importlib
R=importlib.import_module(sys.argv[1]).Raft;q=[]
class C:
 def __init__(s,m):s.me=m;s.peers=[p for p in'abc'if p!=m];s.ap={}
 def __getattr__(s,n):return lambda*a:None
 def send(s,t,m):q.append((s.me,t,json.dumps(m)))
 def apply(s,i,c):s.ap[i]=c
c={m:C(m)for m in'abc'};r={m:R(c[m])for m in c}
def net(g):
 while q:
  f,t,m=q.pop(0)
  if f in g and t in g:r[t].on_message(c[t],f,json.loads(m))
def T(m,n,g):r[m].on_timer(c[m],n);net(g)
def P(m,x,g):r[m].start(c[m],x);net(g)
T('a','election','abc')
for i in range(70):P('a',i,'abc')
P('a','X','a');T('b','election','bc');P('b','Y','bc');T('c','election','bc');P('c','Z','bc')
o=r['a'];r['a']=n=R(c['a']);n.term,n.voted_for,n.log=o.term,o.voted_for,o.log
T('c','heartbeat','abc');print({m:c[m].ap.get(71)for m in c})
