/* wrap_threads.h - lets a thread of a simulated node look at the node's data while no other thread runs. */
#ifndef CORRAL_SIM_WRAP_THREADS_H
#define CORRAL_SIM_WRAP_THREADS_H

/* Between these calls, the thread keeps its CPU when it locks a free mutex or reads a clock. They may nest.
 */
void preemption_disable(void);
void preemption_enable(void);
/* Returns true if any thread of this process holds a mutex. */
bool is_any_mutex_held(void);

#endif
