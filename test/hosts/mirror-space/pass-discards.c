/*
 * Preloaded into QEMU 7.2 or 10, this imitates the versions whose mirror job passes discards: the job's filter allows
 * them if its source does. It uses the functions that QEMU exports for its modules.
 */
#include <dlfcn.h>
#include <string.h>
#include <unistd.h>

enum { ALLOWS_DISCARDS = 0x4000 };

/* Only the first member of each structure is needed. */
struct node {
  int flags;
};
struct child {
  struct node *node;
};

__attribute__((weak)) struct node *bdrv_next_node(struct node *);
__attribute__((weak)) const char *bdrv_get_format_name(struct node *);
__attribute__((weak)) struct child *bdrv_filter_child(struct node *);

/* QEMU's main loop calls this in each turn. */
void g_main_context_dispatch(void *context) {
  for (struct node *node = NULL; gettid() == getpid() && (node = bdrv_next_node(node));) {
    const char *driver = bdrv_get_format_name(node);
    struct child *source = driver && strcmp(driver, "mirror_top") == 0 ? bdrv_filter_child(node) : NULL;
    if (source) node->flags |= source->node->flags & ALLOWS_DISCARDS;
  }
  ((void (*)(void *))dlsym(RTLD_NEXT, "g_main_context_dispatch"))(context);
}
