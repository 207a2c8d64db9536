// Every call of malloc goes through a slot in the caller's global offset table (GOT). To count, those slots are pointed at
// wrappers, as heap profilers do when they attach. Defining malloc instead would affect every process of the binary.
#define _GNU_SOURCE
#include "allocations.h"

#include <dlfcn.h>
#include <link.h>
#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#if defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer) || __has_feature(memory_sanitizer)
#define TRM_SANITIZED 1
#endif
#endif
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define TRM_SANITIZED 1
#endif

#if defined(__x86_64__)
#define IS_GOT_SLOT(type) ((type) == R_X86_64_JUMP_SLOT || (type) == R_X86_64_GLOB_DAT)
#elif defined(__aarch64__)
#define IS_GOT_SLOT(type) ((type) == R_AARCH64_JUMP_SLOT || (type) == R_AARCH64_GLOB_DAT)
#endif

#if defined(__GLIBC__) && defined(IS_GOT_SLOT) && !defined(TRM_SANITIZED)

// Every thread counts in a cell of its own, so that threads do not share a cache line.
#define CELLS 64u
static struct {
    uint64_t count;
    uint64_t padding[15];
} cells[CELLS];
static uint32_t threads;
/// 1 + the cell of this thread; 0 at first.
static __thread uint32_t cell;
static bool is_counting;

static inline void count(void) {
    if (cell == 0) cell = 1 + __atomic_fetch_add(&threads, 1, __ATOMIC_RELAXED) % CELLS;
    uint64_t *word = &cells[cell - 1].count;
    // Once there have been more threads than cells, two may share one.
    if (__atomic_load_n(&threads, __ATOMIC_RELAXED) > CELLS) __atomic_fetch_add(word, 1, __ATOMIC_RELAXED);
    else __atomic_store_n(word, __atomic_load_n(word, __ATOMIC_RELAXED) + 1, __ATOMIC_RELAXED);
}

#define WRAPPER(result, name, parameters, arguments)         \
    static void *real_##name;                                \
    static result counted_##name parameters {                \
        count();                                             \
        return ((result(*) parameters)real_##name)arguments; \
    }
WRAPPER(void *, malloc, (size_t bytes), (bytes))
WRAPPER(void *, calloc, (size_t number, size_t bytes), (number, bytes))
WRAPPER(void *, realloc, (void *memory, size_t bytes), (memory, bytes))
WRAPPER(void *, memalign, (size_t alignment, size_t bytes), (alignment, bytes))
WRAPPER(void *, aligned_alloc, (size_t alignment, size_t bytes), (alignment, bytes))
WRAPPER(int, posix_memalign, (void **out, size_t alignment, size_t bytes), (out, alignment, bytes))

#define HOOK(name) {#name, &real_##name, (void *)counted_##name}
static const struct {
    const char *name;
    void **real;
    void *wrapper;
} hooks[] = {HOOK(malloc), HOOK(calloc), HOOK(realloc), HOOK(memalign), HOOK(aligned_alloc), HOOK(posix_memalign)};
#define HOOKS (sizeof hooks / sizeof *hooks)

/// The value of an entry in an object's dynamic section; 0 if there is none.
static uintptr_t dynamic_value(const Elf64_Dyn *dynamic, Elf64_Sxword tag) {
    for (; dynamic->d_tag != DT_NULL; dynamic++)
        if (dynamic->d_tag == tag) return dynamic->d_un.d_val;
    return 0;
}

/// The same for an address. The loader has added the object's base to it, unless the section is read-only.
static const void *dynamic_address(const Elf64_Dyn *dynamic, Elf64_Sxword tag, uintptr_t base) {
    uintptr_t address = dynamic_value(dynamic, tag);
    return (const void *)(address < base ? base + address : address);
}

/// Redirects the slots that one table of relocations names.
static void redirect_table(const Elf64_Dyn *dynamic, uintptr_t base, Elf64_Sxword table_tag, Elf64_Sxword size_tag) {
    const Elf64_Sym *symbols = dynamic_address(dynamic, DT_SYMTAB, base);
    const char *names = dynamic_address(dynamic, DT_STRTAB, base);
    const Elf64_Rela *table = dynamic_address(dynamic, table_tag, base);
    size_t entries = dynamic_value(dynamic, size_tag) / sizeof *table;
    for (size_t i = 0; i < entries; i++) {
        if (!IS_GOT_SLOT(ELF64_R_TYPE(table[i].r_info))) continue;
        const char *name = names + symbols[ELF64_R_SYM(table[i].r_info)].st_name;
        for (size_t hook = 0; hook < HOOKS; hook++)
            if (strcmp(name, hooks[hook].name) == 0)
                __atomic_store_n((void **)(base + table[i].r_offset), hooks[hook].wrapper, __ATOMIC_RELEASE);
    }
}

/// Redirects the slots of the binary or of one library. Returns 0 on success.
static int redirect_object(struct dl_phdr_info *object, size_t size, void *unused) {
    (void)size, (void)unused;
    uintptr_t base = object->dlpi_addr, page_mask = ~((uintptr_t)sysconf(_SC_PAGESIZE) - 1);
    const Elf64_Dyn *dynamic = NULL;
    // The pages that the loader made read-only after it had filled them in.
    uintptr_t start = 0, end = 0;
    for (unsigned i = 0; i < object->dlpi_phnum; i++) {
        const Elf64_Phdr *segment = &object->dlpi_phdr[i];
        if (segment->p_type == PT_DYNAMIC) dynamic = (const Elf64_Dyn *)(base + segment->p_vaddr);
        if (segment->p_type == PT_GNU_RELRO) {
            start = (base + segment->p_vaddr) & page_mask;
            end = (base + segment->p_vaddr + segment->p_memsz) & page_mask;
        }
    }
    if (dynamic == NULL) return 0;
    if (end > start && mprotect((void *)start, end - start, PROT_READ | PROT_WRITE) != 0) return -1;
    redirect_table(dynamic, base, DT_RELA, DT_RELASZ);
    redirect_table(dynamic, base, DT_JMPREL, DT_PLTRELSZ);
    return end > start ? mprotect((void *)start, end - start, PROT_READ) : 0;
}

static void start_counting(void) {
    // Looked up, so that an allocator that was preloaded stays in use.
    for (size_t hook = 0; hook < HOOKS; hook++)
        if ((*hooks[hook].real = dlsym(RTLD_DEFAULT, hooks[hook].name)) == NULL) return;
    // A count that misses a library would look better than the truth.
    __atomic_store_n(&is_counting, dl_iterate_phdr(redirect_object, NULL) == 0, __ATOMIC_RELAXED);
}

void trm_count_allocations(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, start_counting);
}

uint64_t trm_allocations(void) {
    if (!__atomic_load_n(&is_counting, __ATOMIC_RELAXED)) return UINT64_MAX;
    uint64_t sum = 0;
    for (unsigned i = 0; i < CELLS; i++) sum += __atomic_load_n(&cells[i].count, __ATOMIC_RELAXED);
    return sum;
}

uint64_t trm_thread_allocations(void) {
    if (!__atomic_load_n(&is_counting, __ATOMIC_RELAXED)) return UINT64_MAX;
    return cell == 0 ? 0 : __atomic_load_n(&cells[cell - 1].count, __ATOMIC_RELAXED);
}

#else

void trm_count_allocations(void) {}
uint64_t trm_allocations(void) { return UINT64_MAX; }
uint64_t trm_thread_allocations(void) { return UINT64_MAX; }

#endif
